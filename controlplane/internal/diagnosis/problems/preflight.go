package problems

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// inspectMethods records whether a route's methods name OPTIONS, or exclude it.
func (s *summary) inspectMethods(o schema.Object) {
	methods := texts(o["methods"])
	s.listsOptions = slices.Contains(methods, "OPTIONS")
	s.lacksOptions = len(methods) > 0 && !s.listsOptions
}

// missedPreflights reports a route's own plugin that never sees preflight requests, or the route if it inherits one.
func (x *index) missedPreflights(s *summary) []finding {
	const effect = "does not match OPTIONS, and another route without CORS takes the preflight requests of browsers"
	if s.needsPreflight && x.losesPreflights(x.entities[ref{kindRoutes, s.route}]) {
		return []finding{{noPreflight, "its route " + effect}}
	}
	if s.lacksOptions && !x.hasPreflightOn(s.id) && x.inheritsPreflight(s) && x.losesPreflights(s) {
		return []finding{{noPreflight, "a CORS plugin applies to it, but it " + effect}}
	}
	return nil
}

func (x *index) hasPreflightOn(scope string) bool {
	return len(x.groups[groupOf(preflightOn, scope)]) > 0
}

func (x *index) inheritsPreflight(route *summary) bool {
	return x.hasPreflightOn(route.workspace) || (route.service != "" && x.hasPreflightOn(route.service))
}

// losesPreflights reports whether the OPTIONS requests for a path of a route go to one that is not meant to answer them.
func (x *index) losesPreflights(route *summary) bool {
	if route == nil || !route.lacksOptions {
		return false
	}
	return slices.ContainsFunc(x.takeovers.PreflightWinners(route.id), func(id string) bool {
		winner := x.entities[ref{kindRoutes, id}]
		return !winner.listsOptions && !x.hasPreflightOn(id) && !x.inheritsPreflight(winner)
	})
}
