package conflict

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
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

	own, ok := toOrderedPlugin(e.out)
	if !ok || own.ordering == nil {
		return nil
	}

	others, err := orderedPlugins(e.view, e.tx, e.k, func(id string) bool { return id == e.k.ID(e.out) })
	if err != nil {
		return err
	}

	var index orderingIndex
	index.add(others...)
	if KeepsOrdering(e.k, e.tx, e.out) { // a restore has already stored the plugin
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
		own, ok := toOrderedPlugin(o)
		if !ok {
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
func KeepsOrdering(k *model.Kind, tx store.Tx, o schema.Object) bool {
	stored, err := k.Load(tx, k.ID(o))
	if err != nil {
		return false
	}
	before, _ := toOrderedPlugin(stored)
	after, _ := toOrderedPlugin(o)
	return reflect.DeepEqual(before, after)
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
		if p, ok := toOrderedPlugin(o); ok && k.InWorkspace(o, view.Workspace) && !except(id) {
			out = append(out, p)
		}
		return true
	})
	return out, err
}

// orderedFields are the fields that orderedPlugins and toOrderedPlugin read.
var orderedFields = []string{
	schema.WorkspaceID, "name", "enabled", "log_only", "ordering", "route", "service", "consumer", "consumer_group",
}

// orderedPlugin holds the plugin fields that the cycle check needs.
type orderedPlugin struct {
	name, route, service string
	ordering             *entity.Ordering
}

func toOrderedPlugin(o schema.Object) (p orderedPlugin, ok bool) {
	if o["enabled"] == false || model.RefID(o, "consumer") != "" || model.RefID(o, "consumer_group") != "" {
		return p, false
	}
	p = orderedPlugin{route: model.RefID(o, "route"), service: model.RefID(o, "service")}
	p.name = entity.StepName(schema.GetString(o, "name"), o["log_only"] == true)
	if ordering, has := o["ordering"].(schema.Object); has {
		p.ordering = &entity.Ordering{Before: namesByPhase(ordering["before"]), After: namesByPhase(ordering["after"])}
	}
	return p, true
}

func namesByPhase(v any) map[string][]string {
	phases, _ := v.(schema.Object)
	out := map[string][]string{}
	for phase, list := range phases {
		names, _ := list.([]any)
		for _, name := range names {
			if s, ok := name.(string); ok {
				out[phase] = append(out[phase], s)
			}
		}
	}
	return out
}

// orderingIndex indexes plugins by scope, so that checking one plugin does not visit all others.
type orderingIndex struct {
	byScope map[pluginScope][]orderedPlugin
	// routes and services hold the IDs of those that have a plugin with an ordering, up to maxRouteServicePairs
	// each.
	routes, services []string
}

type pluginScope struct{ route, service string }

func (o *orderingIndex) add(plugins ...orderedPlugin) {
	if o.byScope == nil {
		o.byScope = map[pluginScope][]orderedPlugin{}
	}
	appendUnique := func(ids []string, id string) []string {
		if id == "" || len(ids) == maxRouteServicePairs || slices.Contains(ids, id) {
			return ids
		}
		return append(ids, id)
	}
	for _, p := range plugins {
		scope := pluginScope{p.route, p.service}
		o.byScope[scope] = append(o.byScope[scope], p)
		if p.ordering != nil {
			o.routes = appendUnique(o.routes, p.route)
			o.services = appendUnique(o.services, p.service)
		}
	}
}

// cycleInScope returns a cycle through a plugin among the orderings of its own scope, or nil.
func (o *orderingIndex) cycleInScope(own orderedPlugin) []string {
	others := slices.Clone(o.byScope[pluginScope{own.route, own.service}])
	return findCycle(own, slices.DeleteFunc(others, func(p orderedPlugin) bool { return p.ordering == nil }))
}

// cycleOnAnyRoute returns a cycle through a plugin, or nil. It looks at each route and service where the
// plugin may run together with other plugins that have an ordering.
func (o *orderingIndex) cycleOnAnyRoute(own orderedPlugin) []string {
	routes := []string{own.route}
	services := []string{own.service}
	if own.route == "" {
		routes = append(routes, o.routes...)
	}
	if own.service == "" {
		services = append(services, o.services...)
	}

	pairs := 0
	for _, route := range routes {
		for _, service := range services {
			pairs++
			if pairs > maxRouteServicePairs {
				return nil // stop checking; if there is a cycle, data planes fall back to plugin priorities
			}
			others := slices.Concat(o.byScope[pluginScope{route, service}],
				o.byScope[pluginScope{route: route}], o.byScope[pluginScope{service: service}], o.byScope[pluginScope{}])
			if cycle := findCycle(own, others); cycle != nil {
				return cycle
			}
		}
	}

	return nil
}

// findCycle is a depth-first search for a path from own back to itself, among plugins that apply to one route.
// Of those with one name, only the most specific counts.
func findCycle(own orderedPlugin, others []orderedPlugin) []string {
	unvisited := map[string]orderedPlugin{own.name: own}
	for _, p := range others {
		if old, ok := unvisited[p.name]; !ok || p.specificity() > old.specificity() {
			unvisited[p.name] = p
		}
	}
	if unvisited[own.name] != own {
		return nil
	}

	names := slices.Sorted(maps.Keys(unvisited))
	var pathFrom func(p orderedPlugin) []string
	pathFrom = func(p orderedPlugin) []string {
		delete(unvisited, p.name)
		if p.runsBefore(own) {
			return []string{p.name, own.name}
		}
		for _, name := range names {
			next, ok := unvisited[name]
			if !ok || !p.runsBefore(next) {
				continue
			}
			if path := pathFrom(next); path != nil {
				return slices.Insert(path, 0, p.name)
			}
		}
		return nil
	}

	return pathFrom(own)
}

func (p orderedPlugin) specificity() int {
	n := 0
	if p.route != "" {
		n += 2
	}
	if p.service != "" {
		n++
	}
	return n
}

// runsBefore reports whether the ordering of either plugin puts p before other.
func (p orderedPlugin) runsBefore(other orderedPlugin) bool {
	if p.ordering != nil && slices.Contains(p.ordering.Before[entity.OrderedPhase], other.name) {
		return true
	}
	return other.ordering != nil && slices.Contains(other.ordering.After[entity.OrderedPhase], p.name)
}
