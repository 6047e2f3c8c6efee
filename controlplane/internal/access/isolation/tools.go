package isolation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/flow"
)

// callersWithSecretOf returns the plugins that may send the secret of p to other routes.
func (t *topology) callersWithSecretOf(p *member) []*member {
	if p.sends == flow.ToRoutes {
		return []*member{p}
	}
	if p.route == "" && p.service == "" {
		return nil // it runs on those routes anyway
	}
	others := t.beside(p, kindPlugins)
	first := p.mayRunFirst(others)
	return slices.DeleteFunc(others, func(q *member) bool {
		return !q.forwardsToRoutes() || (!first && !q.mayFollow(p))
	})
}

// forwardsToRoutes reports whether a plugin may pass a request's headers on to another route.
func (m *member) forwardsToRoutes() bool {
	if m.bundled == nil || !m.bundled.CallsRoutes {
		return false
	}
	switch schema.GetString(m.fields, "config.mode") {
	case "conversion-only", "passthrough-listener":
		return false
	}
	return schema.Get(m.fields, "config.server.forward_client_headers") != false
}

// callMatchFields are the fields of a route whose change counts as a new destination for a plugin's calls.
var callMatchFields = entity.Routes(entity.Expressions, nil).Traits.Match.Fields()

// followCalls adds the routes that a plugin's calls may match, with their services.
func (s *exposureSearch) followCalls(caller *member) {
	called := s.calledPrefixes(caller)
	servicesOf := map[*member]string{}
	routesTo := map[string]int{}
	for id, route := range s.members[kindRoutes] {
		if prefixesOverlap(called, pathPrefixes(route)) {
			services := fmt.Sprint(slices.Sorted(slices.Values(s.servicesOf[id])))
			for _, service := range s.servicesOf[id] {
				if m := s.members[kindServices][service]; m != nil {
					s.add(m, receives, m.values("id", "protocol", "host", "port", "path"))
				}
			}
			servicesOf[route] = services
			routesTo[services]++
		}
	}

	for route, services := range servicesOf {
		match := route.values(callMatchFields...)
		rivals := len(servicesOf) - routesTo[services] // deleting one may hand its calls to this route
		s.add(route, receives, fmt.Sprint(match, services, rivals))
	}
}

// calledPrefixes returns the path prefixes of a plugin's calls. The path of every call starts with one of them.
func (s *exposureSearch) calledPrefixes(caller *member) (prefixes []string) {
	if !strings.HasPrefix(schema.GetString(caller.fields, "config.mode"), "conversion-") {
		return []string{""} // its config does not list them
	}

	var relative []string
	routes, _ := s.scopeOf(caller)
	for _, id := range routes {
		if route := s.members[kindRoutes][id]; route != nil {
			relative = append(relative, pathPrefixes(route)...)
		}
	}

	tools, _ := schema.Get(caller.fields, "config.tools").([]any)
	for _, entry := range tools {
		tool, _ := entry.(schema.Object)
		paths := []string{schema.GetString(tool, "path")}
		if answers := schema.GetString(tool, "answer_path"); answers != "" {
			paths = append(paths, answers)
		}

		for _, path := range paths {
			switch {
			case strings.Contains(path, ".."):
				prefixes = append(prefixes, "")
			case strings.HasPrefix(path, "/"):
				prefixes = append(prefixes, path[:strings.IndexAny(path+"?", "{?%")])
			default:
				prefixes = append(prefixes, relative...)
			}
		}
	}
	return prefixes
}

// pathPrefixes returns the path prefixes of a route. Every path that the route matches starts with one of them.
func pathPrefixes(m *member) (prefixes []string) {
	r := route{Paths: stringsAt(m.fields, "paths"), Protocols: stringsAt(m.fields, "protocols"), Expression: schema.GetString(m.fields, "expression")}
	for _, set := range r.matchSets() {
		prefixes = append(prefixes, strings.TrimSuffix(set.prefix, "/"))
	}
	return prefixes
}

func prefixesOverlap(these, those []string) bool {
	return slices.ContainsFunc(these, func(a string) bool {
		return slices.ContainsFunc(those, func(b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) })
	})
}
