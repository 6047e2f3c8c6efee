package catalog

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxRouteServicePairs limits the route and service combinations that are examined for cycles.
const maxRouteServicePairs = 1000

// checkPlugin rejects a plugin that would create an ordering cycle on any route. It checks only a
// plugin that has an ordering. For a document, it queues this check and that of the protocols.
func (e candidate) checkPlugin() error {
	if e.document != nil {
		e.document.recordPlacement(e.declared)
		e.document.addOrdering(e.declared)
		return nil
	}
	own, ok := toOrderedPlugin(e.out)
	if !ok || own.ordering == nil {
		return nil
	}
	others, err := e.c.orderedPlugins(e.tx, e.k, func(id string) bool { return id == e.k.id(e.out) })
	if err != nil {
		return err
	}
	var index orderingIndex
	index.add(others...)
	return index.check(own)
}

// orderedPlugins returns the workspace's stored plugins, skipping those for which except returns true.
func (c *Catalog) orderedPlugins(tx store.Tx, k *kind, except func(id string) bool) (out []orderedPlugin, err error) {
	for after := ""; ; {
		ids, err := c.candidateIDs(tx, k, &ListOptions{}, after, 1000)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			o, err := k.load(tx, id)
			if err != nil {
				return nil, err
			}
			if p, ok := toOrderedPlugin(o); ok && k.inWorkspace(o, c.workspace) && !except(id) {
				out = append(out, p)
			}
		}
		if len(ids) < 1000 {
			return out, nil
		}
		after = ids[len(ids)-1]
	}
}

// orderedPlugin holds the plugin fields that the cycle check needs.
type orderedPlugin struct {
	name, route, service string
	ordering             *entity.Ordering
}

func toOrderedPlugin(o schema.Object) (p orderedPlugin, ok bool) {
	if o["enabled"] == false || refID(o, "consumer") != "" || refID(o, "consumer_group") != "" {
		return p, false
	}
	p = orderedPlugin{route: refID(o, "route"), service: refID(o, "service")}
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
			o.routes, o.services = appendUnique(o.routes, p.route), appendUnique(o.services, p.service)
		}
	}
}

// check looks for a cycle on each route and service where the plugin may run together with other
// plugins that have an ordering.
func (o *orderingIndex) check(own orderedPlugin) error {
	routes, services := []string{own.route}, []string{own.service}
	if own.route == "" {
		routes = append(routes, o.routes...)
	}
	if own.service == "" {
		services = append(services, o.services...)
	}
	pairs := 0
	for _, route := range routes {
		for _, service := range services {
			if pairs++; pairs > maxRouteServicePairs {
				return nil // stop checking; if there is a cycle, data planes fall back to plugin priorities
			}
			all := slices.Concat([]orderedPlugin{own}, o.byScope[pluginScope{route, service}],
				o.byScope[pluginScope{route: route}], o.byScope[pluginScope{service: service}], o.byScope[pluginScope{}])
			if cycle := findCycle(all, route, service); cycle != nil {
				return schema.Violate("ordering", "circular plugin ordering: "+strings.Join(cycle, " before "))
			}
		}
	}
	return nil
}

// findCycle returns the ordering cycle for a route and service, or nil.
func findCycle(all []orderedPlugin, route, service string) []string {
	best := map[string]orderedPlugin{}
	rank := func(p orderedPlugin) int {
		n := 0
		if p.route != "" {
			n += 2
		}
		if p.service != "" {
			n++
		}
		return n
	}
	for _, p := range all {
		if p.route != "" && p.route != route || p.service != "" && p.service != service {
			continue
		}
		if old, ok := best[p.name]; !ok || rank(p) > rank(old) {
			best[p.name] = p
		}
	}
	names := make([]string, 0, len(best))
	for name := range best {
		names = append(names, name)
	}
	slices.Sort(names)
	_, cycle := entity.Order(names, func(i int) *entity.Ordering { return best[names[i]].ordering })
	return cycle
}

// addOrdering indexes a declared plugin, or leaves it to checkDeferredOrderings if it may close a cycle.
// That is not certain yet, because a later plugin may override a part of the cycle, and the stored plugins
// that a merge keeps are unknown.
func (r *replacer) addOrdering(p *pendingEntity) {
	own, ok := toOrderedPlugin(p.out)
	if !ok {
		return
	}
	if own.ordering != nil && (r.keepsStored() || r.plugins.check(own) != nil) {
		r.deferred = append(r.deferred, deferredOrdering{own, p.index, p.given})
		return
	}
	r.plugins.add(own)
}
