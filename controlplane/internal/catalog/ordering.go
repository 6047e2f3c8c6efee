package catalog

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxPairs bounds the routes and services that checkOrdering looks at.
const maxPairs = 1000

// checkOrdering refuses a plugin that would wait for one that waits for it, on any route.
// Only a plugin with an ordering can make a circle.
func (c *Catalog) checkOrdering(tx store.Tx, k *kind, o schema.Object) error {
	if k.name != kindPlugins || o["ordering"] == nil {
		return nil
	}
	own, ok := orderedOf(o)
	if !ok {
		return nil
	}
	others, err := c.orderedPlugins(tx, k, func(id string) bool { return id == k.id(o) })
	if err != nil {
		return err
	}
	var index orderings
	index.add(others...)
	return index.check(own)
}

// orderedPlugins returns the stored plugins of the workspace but for some.
func (c *Catalog) orderedPlugins(tx store.Tx, k *kind, except func(id string) bool) (out []ordered, err error) {
	for after := ""; ; {
		ids, err := c.ids(tx, k, &ListOptions{}, after, 1000)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			o, err := k.load(tx, id)
			if err != nil {
				return nil, err
			}
			if p, ok := orderedOf(o); ok && k.in(o, c.workspace) && !except(id) {
				out = append(out, p)
			}
		}
		if len(ids) < 1000 {
			return out, nil
		}
		after = ids[len(ids)-1]
	}
}

// ordered is what the cycle check needs of a plugin.
type ordered struct {
	name, route, service string
	ordering             *entity.Ordering
}

func orderedOf(o schema.Object) (p ordered, ok bool) {
	if o["enabled"] == false || refID(o, "consumer") != "" || refID(o, "consumer_group") != "" {
		return p, false
	}
	p = ordered{route: refID(o, "route"), service: refID(o, "service")}
	p.name, _ = o["name"].(string)
	if ordering, has := o["ordering"].(schema.Object); has {
		p.ordering = &entity.Ordering{Before: namesOf(ordering["before"]), After: namesOf(ordering["after"])}
	}
	return p, true
}

func namesOf(v any) map[string][]string {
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

// orderings indexes plugins by scope, so that checking one does not visit all others.
type orderings struct {
	byScope map[pluginScope][]ordered
	// routes and services are the first maxPairs that have a plugin with an ordering.
	routes, services []string
}

type pluginScope struct{ route, service string }

func (o *orderings) add(plugins ...ordered) {
	if o.byScope == nil {
		o.byScope = map[pluginScope][]ordered{}
	}
	note := func(ids []string, id string) []string {
		if id == "" || len(ids) == maxPairs || slices.Contains(ids, id) {
			return ids
		}
		return append(ids, id)
	}
	for _, p := range plugins {
		scope := pluginScope{p.route, p.service}
		o.byScope[scope] = append(o.byScope[scope], p)
		if p.ordering != nil {
			o.routes, o.services = note(o.routes, p.route), note(o.services, p.service)
		}
	}
}

// check looks for a cycle on each route and service where the plugin may meet others that have
// an ordering.
func (o *orderings) check(own ordered) error {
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
			if pairs++; pairs > maxPairs {
				return nil // the node keeps to priorities where there is a circle
			}
			all := slices.Concat([]ordered{own}, o.byScope[pluginScope{route, service}],
				o.byScope[pluginScope{route: route}], o.byScope[pluginScope{service: service}], o.byScope[pluginScope{}])
			if circle := circleAt(all, route, service); circle != nil {
				return schema.Violate("ordering", "circular plugin ordering: "+strings.Join(circle, " before "))
			}
		}
	}
	return nil
}

// circleAt is the circle on a route of a service, nil for none.
func circleAt(all []ordered, route, service string) []string {
	best := map[string]ordered{}
	rank := func(p ordered) int {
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
	_, circle := entity.Order(names, func(i int) *entity.Ordering { return best[names[i]].ordering })
	return circle
}

// checkOrdering does the same for a whole configuration, whose plugins come one after the
// other: the last one of a circle is refused.
func (r *replacing) checkOrdering(k *kind, p *pending) error {
	if k.name != kindPlugins {
		return nil
	}
	own, ok := orderedOf(p.out)
	if !ok {
		return nil
	}
	switch {
	case own.ordering == nil:
	case r.merges:
		r.waiting = append(r.waiting, waiting{own, p.index, p.given}) // for which others stay
	default:
		if err := r.plugins.check(own); err != nil {
			return err
		}
	}
	r.plugins.add(own)
	return nil
}
