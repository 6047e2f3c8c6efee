package chain

import (
	"iter"
	"net/http"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A guard keeps its path: key-auth on "/admin" also decides if an open "/" with hosts wins the request. router.Table.MatchKeeper
// finds the route with that guard, the keeper. If it has the winner's backend, this file says which of its guards decide:
//
//	kept := min(KeptByRoute(winner), KeptByPlugins(winnersConfigs, keepersPlace))
//	decides := kept.Includes(plugin) && config.IsGuard && !config.LogOnly

// AllowBypassTag is on a route that is meant to take requests from guarded ones.
const AllowBypassTag = "allow-bypassed_guard"

// Kept says which guards of its keeper decide on a winner's requests. Each value includes those before it.
type Kept uint8

const (
	// KeepsNothing is for a winner that is exempt.
	KeepsNothing Kept = iota
	// KeepsLists is for a winner with a login: the keeper's access lists and terminations judge the caller whom that names.
	KeepsLists
	// KeepsAll adds the keeper's logins. Its limits and validators are never kept.
	KeepsAll
)

// Includes reports whether the guards of a plugin are kept.
func (k Kept) Includes(p *pdk.Plugin) bool {
	if pluginset.Authenticates(p) {
		return k == KeepsAll
	}
	return k != KeepsNothing && (pluginset.ControlsAccess(p) || p.Traits.EndsRequests)
}

// KeptByRoute returns what a winner's own fields leave to its keeper. It is exempt if it has an expression, whose priority
// is explicit, if it takes only OPTIONS or only redirects, or if it has AllowBypassTag.
func KeptByRoute(r *entity.Route) Kept {
	takesOnlyOptions := len(r.Methods) == 1 && r.Methods[0] == http.MethodOptions
	redirects := r.Filters != nil && r.Filters.Redirect != nil
	if r.Expression != "" || takesOnlyOptions || redirects || slices.Contains(r.Tags, AllowBypassTag) {
		return KeepsNothing
	}
	return KeepsAll
}

// KeptByPlugins returns what the base configs of a winner leave to its keeper. One whose scope has the keeper too exempts nothing:
// a global address allow list does not make every route a private entrance.
func KeptByPlugins[T any](configs iter.Seq[*Config[T]], keeper Place) Kept {
	kept := KeepsAll
	for c := range configs {
		if c.Leaves < kept && (c.Leaves != KeepsNothing || !c.AppliesAt(keeper)) {
			kept = c.Leaves
		}
	}
	return kept
}

// leftBy returns Config.Leaves. A config exempts its route if it ends all requests, or admits only listed addresses.
func leftBy(p *pdk.Plugin, e *entity.Plugin, stage Stage) Kept {
	switch {
	case e.LogOnly:
		return KeepsAll
	case pluginset.Authenticates(p) && pluginset.ControlsAccess(p):
		return KeepsLists
	case e.Condition == "" && (endsAllRequests(p, stage) || allowsAddresses(p, e)):
		return KeepsNothing
	}
	return KeepsAll
}

// endsAllRequests reports whether a config is a redirect, or a termination that waits for no trigger.
func endsAllRequests(p *pdk.Plugin, stage Stage) bool {
	isUnconditional := stage == Refusal || stage == Serve || stage == Placeholder
	return isUnconditional && (p.Traits.EndsRequests || p.Traits.RedirectsClient)
}

// allowsAddresses reports whether only the clients at listed addresses pass a config.
func allowsAddresses(p *pdk.Plugin, e *entity.Plugin) bool {
	if p.Traits.ChecksAddress == nil {
		return false
	}
	config, err := schema.DecodeObject(e.Config)
	if err != nil {
		return false
	}

	plugin := schema.Object{"config": config}
	return slices.ContainsFunc(p.Traits.Denials, func(d trait.Denial) bool { return d.Allows && !d.Read(plugin).IsEmpty() })
}
