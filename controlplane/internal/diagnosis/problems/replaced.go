package problems

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Of several configs of a plugin, only the most specific runs, and their lists are not merged. This file finds the
// configs that let pass what a broader one denies or removes by name. The problem is the more specific config's, and
// the write of either is warned, unless clashes.go refuses it.

// maxCompared is the number of broader configs up to which comparing all is quicker than finding those that apply.
const maxCompared = 4

// denials describes an enforced config of a plugin that declares Traits.Denials.
type denials struct {
	plugin *pdk.Plugin
	config *chain.Config[*summary]
	// lists has an element for each of the plugin's declarations.
	lists      []denialList
	hasEntries bool
	// allowsAddresses means that only the clients at listed addresses pass.
	allowsAddresses bool
	// shared is the group of the plugin's configs that have entries, and neither a route nor an owner.
	shared group
	// version identifies these lists. keepsGlobal and keepsScoped are the versions of broader configs whose entries
	// they are known to stop, so that long lists are compared once.
	version                  uint64
	keepsGlobal, keepsScoped atomic.Uint64
}

// denialList is what a plugin's declaration reads from a config.
type denialList interface {
	IsEmpty() bool
	Admits(other any) bool
}

func (d *denials) hasOwner() bool { return d.config.Scope.IsPerConsumer() }

func (d *denials) isGlobal() bool { return d.config.Scope.Precedence() == 0 }

// inspectDenials runs after inspectPlugin.
func (s *summary) inspectDenials(o schema.Object, p *pdk.Plugin) {
	if len(p.Traits.Denials) == 0 || s.config.LogOnly { // such a config replaces none that enforces
		return
	}

	name := s.name
	d := &denials{plugin: p, config: s.config, shared: groupOf(sharedDenialsIn, name+s.workspace), version: rand.Uint64()}
	for _, declared := range p.Traits.Denials {
		list := declared.Read(o)
		d.lists = append(d.lists, list)
		d.hasEntries = d.hasEntries || !list.IsEmpty()
		if declared.Allows && !list.IsEmpty() {
			d.allowsAddresses = p.Traits.ChecksAddress != nil
		}
	}
	s.denials = d

	if d.hasEntries && !d.hasOwner() {
		s.groups = append(s.groups, groupOf(denialsOn, name+s.scope()))
		if s.route == "" {
			s.groups = append(s.groups, d.shared)
		}
	}
	if !d.isGlobal() && !allows(o, replacedDenial) {
		s.groups = append(s.groups, groupOf(replacingIn, name+s.workspace))
	}
}

// drops reports whether d outranks another config, and lets one of its entries pass.
func (d *denials) drops(broader *denials) bool {
	keeps := &d.keepsScoped
	if broader.isGlobal() {
		keeps = &d.keepsGlobal
	}
	if !d.config.Replaces(broader.config) || keeps.Load() == broader.version {
		return false
	}

	for i := range d.lists {
		if d.dropsList(broader, i) {
			return true
		}
	}
	keeps.Store(broader.version)
	return false
}

func (d *denials) dropsList(broader *denials, i int) bool {
	return !broader.lists[i].IsEmpty() && d.lists[i].Admits(broader.lists[i])
}

func (q *search) replacedDenials(s *summary) []finding {
	broader := q.replacedBy(s)
	if broader == nil {
		return nil
	}

	var fields []string
	effect := "passes on what that one removes"
	for i, declared := range s.denials.plugin.Traits.Denials {
		if !s.denials.dropsList(broader.denials, i) {
			continue
		}
		fields = append(fields, declared.Field)
		if !declared.Removes {
			effect = "admits what that one denies"
		}
	}
	return []finding{{replacedDenial, fmt.Sprintf("it runs in place of a less specific config, and %s by %s", effect, enumerate(fields))}}
}

// explainReplacement completes the problem of a config for which replacedBy is not nil.
func (q *search) explainReplacement(p *Problem, s *summary) {
	broader := q.replacedBy(s)
	p.Related = q.describe(broader.ref).Entity
	p.Entity.For = q.ownerOf(s)
	for i, declared := range s.denials.plugin.Traits.Denials {
		if s.denials.dropsList(broader.denials, i) {
			p.Fix = cmp.Or(declared.Fix, p.Fix)
			p.errorIf(declared.Field == keptLists[q.plugins.Original(s.name)].field)
		}
	}
	p.Fix = withCloneOffer(p.Fix, s.denials.plugin)
}

// withCloneOffer adds to the fix of a config that replaces another one, if a clone of their plugin would let both run.
func withCloneOffer(fix string, p *pdk.Plugin) string {
	if !p.Traits.Cloneable {
		return fix
	}
	return fmt.Sprintf("To run both, clone %s in cloned_plugins, and give one config the clone's name. %s", cmp.Or(p.Traits.CloneOf, p.Name), fix)
}

// replacedBy returns a broader config whose entries s drops, or nil.
func (q *search) replacedBy(s *summary) *summary {
	d := s.denials
	if d == nil || d.isGlobal() {
		return nil
	}

	isDropped := func(broader *summary) bool { return d.drops(broader.denials) }
	outranksRoutes := d.hasOwner() || (s.route != "" && s.service != "")
	shared := q.index.groups[d.shared]
	if !outranksRoutes && len(shared) <= maxCompared && !slices.ContainsFunc(shared, isDropped) {
		return nil
	}

	candidates := q.denialsAround(s)
	if i := slices.IndexFunc(candidates, isDropped); i >= 0 {
		return candidates[i]
	}
	return nil
}

// denialsAround returns the configs with entries and without an owner that apply somewhere in the scope of s.
func (q *search) denialsAround(s *summary) (list []*summary) {
	x := q.index
	name := s.name
	scope := place{s.workspace, s.route, s.service}
	if !s.denials.hasOwner() {
		places := []place{scope} // a service's config replaces the global one even before the service has routes
		if s.route != "" {
			places = x.placesOf(s)
		}
		for _, at := range places {
			list = slices.AppendSeq(list, x.pluginsAt(at, denialsOn, name))
		}
		return list
	}

	key := coverQuery{name: name, scope: scope, traffic: s.config.Traffic}
	if list, known := q.denials[key]; known {
		return list
	}

	seen := map[*summary]bool{}
	for _, at := range x.placesOf(s) {
		for other := range x.pluginsAt(at, denialsOn, name) {
			if !seen[other] && x.knowsConsumer(placedGuard{other, at}) {
				seen[other] = true
				list = append(list, other)
			}
		}
	}

	q.denials[key] = distinctConfigs(list)
	return q.denials[key]
}

// configKey is equal for two guards with denials that have the same config and precedence.
func (s *summary) configKey() [2]uint64 {
	if s.guard == nil {
		return [2]uint64{s.denials.version}
	}
	return [2]uint64{s.guard.config, uint64(s.guard.precedence)}
}

// distinctConfigs keeps the first by ID of the configs that have the same configKey.
func distinctConfigs(list []*summary) []*summary {
	slices.SortFunc(list, func(a, b *summary) int { return cmp.Compare(a.id, b.id) })
	seen := map[[2]uint64]bool{}
	return slices.DeleteFunc(list, func(s *summary) bool {
		key := s.configKey()
		isRepeated := seen[key]
		seen[key] = true
		return isRepeated
	})
}

// replacersOf returns the configs that drop entries of a written one.
func (q *search) replacersOf(s *summary) (list []*summary) {
	d := s.denials
	if d == nil || !d.hasEntries || d.hasOwner() {
		return nil
	}

	// Many routes have equal configs, which need one comparison.
	keeping := map[[2]uint64]bool{}
	for _, other := range q.index.groups[groupOf(replacingIn, s.name+s.workspace)] {
		isElsewhere := s.route != "" && other.route != "" && s.route != other.route
		switch {
		case isElsewhere, keeping[other.configKey()]:
		case !other.denials.drops(d):
			keeping[other.configKey()] = true
		case slices.Contains(q.denialsAround(other), s):
			list = append(list, other)
		}
		if len(list) == maxCaused {
			break
		}
	}
	return list
}
