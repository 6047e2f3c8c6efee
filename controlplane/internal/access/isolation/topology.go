package isolation

import (
	"cmp"
	"maps"
	"slices"
)

// topology indexes one state of a Workspace.
type topology struct {
	*Workspace

	// servicesOf holds the services of each route, including those of its backends. routesOf is its inverse.
	servicesOf, routesOf map[string][]string
	// children holds the entities of a kind by the ID of their route, service or upstream, or "" if they have none.
	children      map[entityKey][]*member
	upstreamNames map[string]bool
}

func (w *Workspace) topology() *topology {
	t := &topology{Workspace: w, servicesOf: map[string][]string{}, routesOf: map[string][]string{}, children: map[entityKey][]*member{}}
	for _, kind := range []string{kindRoutes, kindBackends} {
		for _, m := range w.members[kind] {
			if route := cmp.Or(m.route, m.id); m.service != "" {
				t.servicesOf[route] = append(t.servicesOf[route], m.service)
				t.routesOf[m.service] = append(t.routesOf[m.service], route)
			}
		}
	}

	for _, kind := range []string{kindPlugins, kindFilters, kindBackends, kindMirrors, kindTargets} {
		for _, m := range w.members[kind] {
			key := entityKey{kind, m.parent()}
			t.children[key] = append(t.children[key], m)
		}
	}

	t.upstreamNames = map[string]bool{}
	for _, upstream := range w.members[kindUpstreams] {
		t.upstreamNames[upstream.name] = true
	}
	return t
}

// scopeOf returns the IDs of the routes and services on whose requests a plugin may run.
func (t *topology) scopeOf(p *member) (routes, services []string) {
	switch {
	case p.route == "" && p.service == "":
		return slices.Collect(maps.Keys(t.members[kindRoutes])), slices.Collect(maps.Keys(t.members[kindServices]))
	case p.route == "":
		return t.routesOf[p.service], []string{p.service}
	case p.service == "":
		return []string{p.route}, t.servicesOf[p.route]
	case slices.Contains(t.servicesOf[p.route], p.service):
		return []string{p.route}, []string{p.service}
	}
	return nil, []string{p.service}
}

// beside returns the enabled plugins or filter chains that may apply to a request together with p.
func (t *topology) beside(p *member, kind string) (found []*member) {
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	routes, services := t.scopeOf(p)
	for _, parent := range slices.Concat(routes, services, []string{""}) {
		for _, m := range t.children[entityKey{kind, parent}] {
			apart := differ(p.service, m.service) || differ(p.consumer, m.consumer)
			if m != p && !m.disabled && !apart {
				found = append(found, m)
			}
		}
	}
	return found
}
