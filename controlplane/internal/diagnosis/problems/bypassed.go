package problems

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/takeover"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
)

// This file finds the guards that do not run when a broader route takes a route's requests: the broader one lacks them, and
// the proxy does not keep them; see chain.Kept. The problem is the guarded route's, and the write of either route is warned.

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

	lacks := b.guard.name
	if b.differs {
		lacks = "this route's config of " + lacks
	}
	requests := "requests for " + b.Path
	cause := "a broader route takes precedence"
	switch b.Gap {
	case takeover.OtherMethod:
		requests = b.Method + " " + requests
		cause = "its methods leave them to a broader route"
	case takeover.OtherHost:
		cause = "its hosts leave all other hosts to a broader route"
	}

	reach := "reach"
	if b.Tied || b.KeeperTied {
		reach = "can reach"
	}
	if b.Tied {
		cause = "only the routes' IDs decide whether " + cause
	}
	return []finding{{bypassedGuard, fmt.Sprintf("%s %s its backend without %s, because %s", requests, reach, lacks, cause)}}
}

// explainBypass completes the problem of a route that has a bypass.
func (q *search) explainBypass(p *Problem, route *summary) {
	b := q.index.bypassOf(route)
	p.Related = q.describe(ref{kindRoutes, b.To}).Entity
	p.Fix = repairOf(b.Loss) + " " + p.Fix
}

// repairOf says how a route gets the requests of a loss. It never narrows the route or lowers its rank, which could
// leave other requests to an open route.
func repairOf(l takeover.Loss) string {
	var changes []string
	switch l.Gap {
	case takeover.OtherMethod:
		return "Add " + l.Method + " and the other writing methods to this route."
	case takeover.OtherHost:
		changes = append(changes, "without hosts")
	}

	needs := l.Needs()
	if needs.Expression {
		changes = append(changes, "as an expression with a higher priority than the broader route's and no fallback")
	}
	if len(needs.Conditions) > 0 {
		changes = append(changes, "with the broader route's "+strings.Join(needs.Conditions, " and "))
	}
	if needs.Regex {
		changes = append(changes, "with a regex path and a higher regex_priority than the broader route's")
	}
	return "Keep this route, and add a copy with the same plugins, but " + strings.Join(changes, ", and ") + "."
}

// bypassOf returns the first bypass of a route's guards, or the zero value.
func (x *index) bypassOf(route *summary) bypass {
	if route.mayBypass {
		return bypass{}
	}

	var at place
	var own guardSet
	for _, loss := range x.takeovers.Losses(route.id) {
		if next := (place{route.workspace, route.id, loss.Service}); next != at {
			at = next
			own = x.guardsAt(at)
		}

		winner := x.entities[ref{kindRoutes, loss.To}]
		to := place{route.workspace, loss.To, loss.ToService}
		if len(own) == 0 || winner.mayBypass || x.guardedPart(at) == x.guardedPart(to) {
			continue
		}
		broader := x.guardsAt(to)
		isInternalEntrance := broader.isPrivate() && !own.isPrivate()
		if isInternalEntrance || broader.endsAllRequests() {
			continue
		}

		deciding := broader
		if keeper := (place{route.workspace, loss.Keeper, loss.KeeperService}); keeper == at {
			deciding = broader.withKept(&winner.match.Route, x.chainPlace(keeper), own)
		} else if loss.Keeper != "" {
			deciding = broader.withKept(&winner.match.Route, x.chainPlace(keeper), x.guardsAt(keeper))
		}
		if s := missingGuard(loss, own, deciding); s != nil {
			return bypass{loss, s, deciding.has(s.name)}
		}
	}
	return bypass{}
}

// guardSet is the guards without an owner that run at a place.
type guardSet []chain.Step[*summary]

func (x *index) guardsAt(at place) guardSet {
	var configs []*chain.Config[*summary]
	for s := range x.pluginsAt(at, guardsOn, "") {
		configs = append(configs, s.config)
	}
	return chain.Select(x.chainPlace(at), configs)
}

// withKept adds to the guards of a winner those of its keeper that the proxy runs too.
func (set guardSet) withKept(winner *entity.Route, keeper chain.Place, keepers guardSet) guardSet {
	configs := func(yield func(*chain.Config[*summary]) bool) {
		for _, s := range set {
			if !yield(s.Base) {
				return
			}
		}
	}

	kept := min(chain.KeptByRoute(winner), chain.KeptByPlugins(configs, keeper))
	for _, s := range keepers {
		if s.Base.IsGuard && kept.Includes(s.Plugin) {
			set = append(set, s)
		}
	}
	return set
}

func (set guardSet) contains(matches func(*summary) bool) bool {
	return slices.ContainsFunc(set, func(step chain.Step[*summary]) bool { return matches(step.Base.Value) })
}

func (set guardSet) has(name string) bool {
	return set.contains(func(s *summary) bool { return s.name == name })
}

// endsAllRequests reports whether no request reaches the backend.
func (set guardSet) endsAllRequests() bool {
	return set.contains(func(s *summary) bool { return (s.guard.endsRequests || s.guard.redirects) && s.guard.filter == 0 })
}

// isPrivate reports whether only the clients at listed addresses pass.
func (set guardSet) isPrivate() bool {
	return set.contains(func(s *summary) bool { return s.denials != nil && s.denials.allowsAddresses && s.guard.filter == 0 })
}

// missingGuard returns the earliest plugin that refuses requests in own, and has no equal among those that decide, or nil.
func missingGuard(loss takeover.Loss, own, deciding guardSet) *summary {
	for _, step := range own {
		// A limit, a validator or a fixed response is often meant for only some methods or hosts.
		s := step.Base.Value
		controlsAccess := s.guard.job == loginJob || s.guard.authorizes
		if !s.guard.refuses || (loss.Gap != takeover.NoGap && !controlsAccess) {
			continue
		}

		// Another plugin that runs on both routes is an addition to s, and no alternative.
		isEqual := func(other *summary) bool {
			isAlternative := other.guard.refuses && other.guard.job == s.guard.job && !own.has(other.name)
			return (isAlternative || other.name == s.name) && other.guard.standsInFor(s.guard)
		}
		if !deciding.contains(isEqual) {
			return s
		}
	}
	return nil
}

// standsInFor reports whether a config guards as well as another one with the same job. Two configs of a login or a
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
		if b.guard != nil && (s.guard == nil || s.name == b.guard.name) {
			routes = append(routes, route)
		}
		if len(routes) == maxCaused {
			break
		}
	}
	return routes
}
