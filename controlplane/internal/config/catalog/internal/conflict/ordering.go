package conflict

import (
	"reflect"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A cycle across scopes cannot be ruled out: deleting, disabling or moving an overriding plugin can expose
// one. Such a write may revoke access, so it is never refused. Only a write that states a new ordering is
// refused for a cycle across scopes. A document, which may be a dump, gets a warning instead. A cycle among
// the orderings of one scope cannot appear in that way, and is always refused.

// maxRouteServicePairs limits the route and service combinations that are examined for cycles.
const maxRouteServicePairs = 1000

// checkPlugin rejects a plugin whose new ordering would be part of a cycle on any route. For a document,
// it queues the checks of the ordering and the protocols.
func (e candidate) checkPlugin() error {
	if e.document != nil {
		e.document.recordPlacement(e.declared, e.out)
		e.document.recordScope(e.declared, e.out)
		e.document.addOrdering(e.declared, e.out)
		return nil
	}

	own := toOrderedPlugin(e.view, e.out)
	if own == nil || own.Ordering == nil {
		return nil
	}

	others, err := orderedPlugins(e.view, e.tx, e.k, func(id string) bool { return id == e.k.ID(e.out) })
	if err != nil {
		return err
	}

	var index orderingIndex
	index.add(others...)
	if KeepsOrdering(e.view, e.tx, e.out) { // a restore has already stored the plugin
		return cycleError(index.cycleInScope(own))
	}
	return cycleError(index.cycleOnAnyRoute(own))
}

// CheckOrderings calls refuse for each of the written plugins that closes a cycle. It reads the other plugins only once.
func CheckOrderings(view *query.View, tx store.Tx, written []schema.Object, refuse func(id string, err error)) error {
	if len(written) == 0 {
		return nil
	}

	k := view.Kinds.ByName[model.Plugins]
	ids := map[string]bool{}
	for _, o := range written {
		ids[k.ID(o)] = true
	}
	others, err := orderedPlugins(view, tx, k, func(id string) bool { return ids[id] })
	if err != nil {
		return err
	}
	var index orderingIndex
	index.add(others...)

	// A later plugin may override a part of a cycle, so those that close one are checked again at the end.
	var closing []orderedPlugin
	var closingIDs []string
	for _, o := range written {
		own := toOrderedPlugin(view, o)
		if own == nil {
			continue
		}
		if index.cycleOnAnyRoute(own) == nil {
			index.add(own)
			continue
		}
		closing = append(closing, own)
		closingIDs = append(closingIDs, k.ID(o))
	}

	index.add(closing...)
	for i, own := range closing {
		if err := cycleError(index.cycleOnAnyRoute(own)); err != nil {
			refuse(closingIDs[i], err)
		}
	}
	return nil
}

// KeepsOrdering reports whether a plugin has the ordering and scope of its stored version.
func KeepsOrdering(view *query.View, tx store.Tx, o schema.Object) bool {
	k := view.Kinds.ByName[model.Plugins]
	stored, err := k.Load(tx, k.ID(o))
	if err != nil {
		return false
	}

	before := toOrderedPlugin(view, stored)
	after := toOrderedPlugin(view, o)
	if before == nil || after == nil {
		return before == after
	}
	return stepNameOf(before) == stepNameOf(after) && before.Scope == after.Scope && reflect.DeepEqual(before.Ordering, after.Ordering)
}

// cycleError returns nil if there is no cycle.
func cycleError(cycle []string) error {
	if cycle == nil {
		return nil
	}
	return schema.Violate("ordering", describeCycle(cycle))
}

func describeCycle(cycle []string) string {
	return "circular plugin ordering: " + strings.Join(cycle, " before ")
}

// orderedPlugins returns the workspace's stored plugins, skipping those for which except returns true.
func orderedPlugins(view *query.View, tx store.Tx, k *model.Kind, except func(id string) bool) (out []orderedPlugin, err error) {
	err = k.ListCandidates(tx, view.Workspace, func(id string, body []byte) bool {
		o := schema.Peek(body, orderedFields...)
		if p := toOrderedPlugin(view, o); p != nil && k.InWorkspace(o, view.Workspace) && !except(id) {
			out = append(out, p)
		}
		return true
	})
	return out, err
}

// orderedFields are the fields that orderedPlugins and toOrderedPlugin read.
var orderedFields = []string{
	schema.WorkspaceID, "name", "enabled", "log_only", "ordering", "protocols", "route", "service", "consumer", "consumer_group",
}

// orderedPlugin is an enabled config without a consumer or group.
type orderedPlugin = *chain.Config[struct{}]

// toOrderedPlugin returns nil for any other config. A cycle does not depend on priorities, so custom plugins need no declaration.
func toOrderedPlugin(view *query.View, o schema.Object) orderedPlugin {
	if o["enabled"] == false || entity.PluginScopeOf(o).IsPerConsumer() {
		return nil
	}
	return chain.DescribeStored(struct{}{}, view.Kinds.Bundled.ByName(schema.GetString(o, "name")), o)
}

func stepNameOf(p orderedPlugin) string { return entity.StepName(p.Plugin.Name, p.LogOnly) }

// orderingIndex indexes plugins by scope, so that checking one plugin does not visit all others.
type orderingIndex struct {
	byScope map[entity.PluginScope][]orderedPlugin
	// routes and services hold the IDs of those that have a plugin with an ordering, up to maxRouteServicePairs
	// each.
	routes, services []string
}

func (o *orderingIndex) add(plugins ...orderedPlugin) {
	if o.byScope == nil {
		o.byScope = map[entity.PluginScope][]orderedPlugin{}
	}
	appendUnique := func(ids []string, id string) []string {
		if id == "" || len(ids) == maxRouteServicePairs || slices.Contains(ids, id) {
			return ids
		}
		return append(ids, id)
	}
	for _, p := range plugins {
		o.byScope[p.Scope] = append(o.byScope[p.Scope], p)
		if p.Ordering != nil {
			o.routes = appendUnique(o.routes, p.Scope.Route)
			o.services = appendUnique(o.services, p.Scope.Service)
		}
	}
}

// cycleInScope returns a cycle through a plugin among the orderings of its own scope, or nil.
func (o *orderingIndex) cycleInScope(own orderedPlugin) []string {
	others := slices.Clone(o.byScope[own.Scope])
	return findCycle(own.Scope, own, slices.DeleteFunc(others, func(p orderedPlugin) bool { return p.Ordering == nil }))
}

// cycleOnAnyRoute returns a cycle through a plugin, or nil. It looks at each route and service where the
// plugin may run together with other plugins that have an ordering.
func (o *orderingIndex) cycleOnAnyRoute(own orderedPlugin) []string {
	if cycle := o.cycleInScope(own); cycle != nil {
		return cycle // a chain reports only one cycle, so one across scopes could hide it
	}

	routes := []string{own.Scope.Route}
	services := []string{own.Scope.Service}
	if own.Scope.Route == "" {
		routes = append(routes, o.routes...)
	}
	if own.Scope.Service == "" {
		services = append(services, o.services...)
	}

	pairs := 0
	for _, route := range routes {
		for _, service := range services {
			pairs++
			if pairs > maxRouteServicePairs {
				return nil // stop checking; if there is a cycle, data planes fall back to plugin priorities
			}
			var others []orderedPlugin
			scopes := chain.Place{Route: route, Service: service}.Scopes()
			for _, scope := range scopes {
				others = append(others, o.byScope[scope]...)
			}
			if cycle := findCycle(scopes[0], own, others); cycle != nil {
				return cycle
			}
		}
	}

	return nil
}

// findCycle returns the cycle in the chain of a route and service, from own back to itself. It is nil unless own is a part of it.
func findCycle(at entity.PluginScope, own orderedPlugin, others []orderedPlugin) []string {
	configs := append([]orderedPlugin{own}, others...)
	for _, traffic := range []chain.Traffic{chain.Requests, chain.WebSockets, chain.Streams} {
		c := chain.Resolve(chain.Place{Route: at.Route, Service: at.Service, Traffic: traffic}, configs)
		start := slices.Index(c.Cycle, stepNameOf(own))
		if start >= 0 && slices.ContainsFunc(c.Steps, func(s chain.Step[struct{}]) bool { return s.Base == own }) {
			return slices.Concat(c.Cycle[start:], c.Cycle[1:start+1])
		}
	}
	return nil
}
