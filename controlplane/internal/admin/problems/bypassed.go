package problems

import (
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/problems/takeover"
)

// A route's plugins run only on the requests that it gets. This file finds the guards that a broader route lacks
// when it takes those requests. The problem is the guarded route's, and the write of either route is warned.

// bypass is a guard that does not run on the requests of a loss.
type bypass struct {
	takeover.Loss
	guard *summary
	// differs means that the broader route has another config of the plugin.
	differs bool
}

func (q *search) bypassedGuards(s *summary) []finding {
	if s.kind != kindRoutes || len(q.index.takeovers.Losses(s.id)) == 0 {
		return nil
	}

	b := q.index.bypassOf(s)
	if b.guard == nil {
		return nil
	}

	lacks := b.guard.position.name
	if b.differs {
		lacks = "this route's config of " + lacks
	}
	format := "requests for %s reach its backend without %s, because a broader route takes precedence"
	if b.Tied {
		format = "requests for %s can reach its backend without %s, because only the routes' IDs decide whether a broader route takes precedence"
	}
	return []finding{{bypassedGuard, fmt.Sprintf(format, b.Path, lacks)}}
}

// bypassOf returns the first bypass of a route's guards, or the zero value.
func (x *index) bypassOf(route *summary) bypass {
	if route.mayBypass {
		return bypass{}
	}

	for _, loss := range x.takeovers.Losses(route.id) {
		own := place{route.workspace, route.id, loss.Service}
		broader := place{route.workspace, loss.To, loss.ToService}
		if x.guardedPart(own) == x.guardedPart(broader) || x.entities[ref{kindRoutes, loss.To}].mayBypass || x.endsAllRequests(broader) {
			continue
		}
		if guard, differs := x.missingGuard(own, broader); guard != nil {
			return bypass{loss, guard, differs}
		}
	}
	return bypass{}
}

func (x *index) endsAllRequests(at place) bool {
	for s := range x.pluginsAt(at, guardsOn, "") {
		if s.guard.endsRequests && s.guard.filter == 0 && x.isChosenAt(at, s) {
			return true
		}
	}
	return false
}

// missingGuard returns the earliest plugin that refuses requests at own, and has no equal at broader, or nil.
func (x *index) missingGuard(own, broader place) (missing *summary, differs bool) {
	for s := range x.pluginsAt(own, guardsOn, "") {
		if !s.guard.refuses || !x.isChosenAt(own, s) {
			continue
		}
		other := x.chosenAt(broader, s.position.name, "", nil)
		if other != nil && other.guard.standsInFor(s.guard) {
			continue
		}
		if missing == nil || s.position.builtIn > missing.position.builtIn {
			missing = s
			differs = other != nil
		}
	}
	return missing, differs
}

// standsInFor reports whether a config guards as well as another one of the same plugin. Two configs of a login or a
// limit do, but lists of who may pass must be equal.
func (g *guard) standsInFor(other *guard) bool {
	skipsRequests := g.filter != 0 && g.filter != other.filter
	yieldsMore := g.yields && !other.yields
	listsOthers := g.authorizes && g.config != other.config
	return !skipsRequests && !yieldsMore && !listsOthers
}

// bypassedThrough returns the routes whose guards a written route, backend, service or plugin may help to bypass.
func (x *index) bypassedThrough(s *summary) (routes []*summary) {
	isRelevant := s.kind != kindPlugins || s.disabled || (s.guard != nil && s.guard.refuses && s.guard.owner == "")
	if !isRelevant || s.route+s.service == "" {
		return nil
	}

	ids := x.takeovers.Losers(func(id string, l takeover.Loss) bool {
		if s.route != "" {
			return s.route == id || s.route == l.To
		}
		return l.Service != l.ToService && slices.Contains([]string{l.Service, l.ToService}, s.service)
	})

	for _, id := range ids {
		route := x.entities[ref{kindRoutes, id}]
		b := x.bypassOf(route)
		if b.guard != nil && (s.guard == nil || s.position.name == b.guard.position.name) {
			routes = append(routes, route)
		}
		if len(routes) == maxCaused {
			break
		}
	}
	return routes
}
