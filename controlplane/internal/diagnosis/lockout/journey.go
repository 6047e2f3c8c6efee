package lockout

import (
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/takeover"
	"github.com/sluice-gateway/sluice/shared/match/expression"
)

// journey is where the requests of a route go, before and after the change.
type journey struct {
	route *route
	// legs has the incidental ones last.
	legs []leg
	// heir is the other route that takes all of its own requests, or nil.
	heir *route
	// isVague means that the route has new conditions, and no made-up request tells what they leave out.
	isVague bool
}

// leg is a takeover.Move. to is empty if no route gets the requests.
type leg struct {
	from, to []stop
	// unproven has the unprovenLogins of each stop in to.
	unproven                   [][]*guard
	request                    string
	isIncidental, isOfCatchAll bool
}

// journeyOf returns nil for a route that serves nothing before the change.
func (t *trial) journeyOf(id string) *journey {
	r := t.before.route(id)
	if !r.isServed() {
		return nil
	}

	routing := t.routingOf(id)
	moves := routing.moves
	j := &journey{route: r, isVague: routing.narrows}
	if !routing.isSampled {
		own := takeover.Move{From: takeover.Winner{Route: id}}
		if after := t.after.route(id); after.isServed() {
			own.To = own.From
			j.isVague = j.isVague || hasNewConditions(r, after)
		}
		moves = append([]takeover.Move{own}, moves...)
	}

	heirs := map[string]bool{}
	for _, m := range moves {
		j.legs = append(j.legs, t.legOf(m))
		if !m.IsIncidental {
			heirs[m.To.Route] = true
		}
	}

	if len(heirs) == 1 && !heirs[id] {
		j.heir = t.after.route(slices.Collect(maps.Keys(heirs))[0])
	}
	return j
}

func (t *trial) legOf(m takeover.Move) leg {
	l := leg{
		from:         t.before.stopsOf(m.From),
		to:           t.after.stopsOf(m.To),
		request:      m.Request,
		isIncidental: m.IsIncidental,
		isOfCatchAll: m.IsOfCatchAll,
	}
	for _, to := range l.to {
		l.unproven = append(l.unproven, unprovenLogins(counterpart(l.from, to), to))
	}
	return l
}

// routing is what the routers say about the requests of a route.
type routing struct {
	moves              []takeover.Move
	isSampled, narrows bool
}

// routingOf asks the routers once for each route, because their searches are bounded.
func (t *trial) routingOf(id string) routing {
	t.reroutingMu.Lock()
	defer t.reroutingMu.Unlock()

	r, isKnown := t.routings[id]
	if !isKnown {
		r.moves, r.isSampled = t.rerouting.Moves(id)
		r.narrows = t.rerouting.Narrows(id, r.moves)
		t.routings[id] = r
	}
	return r
}

// hasNewConditions leaves it to Rerouting.Narrows to compare the expressions of HTTP routes.
func hasNewConditions(before, after *route) bool {
	compared := after.Route
	hasExpressions := before.Expression != "" && after.Expression != ""
	if hasExpressions && expression.SetOf(before.Protocols) != expression.Stream {
		compared.Expression = before.Expression
	}
	return !takeover.MatchesLike(&before.Route, &compared)
}

// reviewJourney notes where a route's access narrows. It reports whether any caller can fare otherwise than before.
func (t *trial) reviewJourney(j *journey) (differs bool) {
	if j.isVague {
		t.findings.addUnjudged(RouteConditions, j.route)
	}

	for _, l := range j.legs {
		differs = differs || len(l.to) == 0
		if len(l.to) == 0 && !l.isIncidental {
			t.findings.narrowsIn(j.route.WorkspaceID)
		}

		for _, to := range l.to {
			from := counterpart(l.from, to)
			if !l.isIncidental { // a new route narrows access only if somebody calls there
				t.comparePlaces(from.place, to.place)
			}
			differs = differs || !isSamePlace(from.place, to.place) || !isSamePlace(from.keeper, to.keeper)
		}
	}
	return differs || j.isVague
}

// counterpart returns the stop before the change with which one after it is compared.
func counterpart(from []stop, to stop) stop {
	i := slices.IndexFunc(from, func(s stop) bool { return s.Service == to.Service })
	if i < 0 {
		i = slices.IndexFunc(from, func(s stop) bool { return !s.isDisabled && !s.isDeadEnd() })
	}
	return from[max(i, 0)]
}

// isSamePlace takes nil for no place.
func isSamePlace(a, b *place) bool {
	if a == nil || b == nil {
		return a == b
	}
	isSameEnd := a.isDisabled == b.isDisabled && a.isDeadEnd() == b.isDeadEnd()
	return a.Place == b.Place && isSameEnd && slices.Equal(a.configs, b.configs)
}

func (t *trial) comparePlaces(from, to *place) {
	if (to.isDisabled && !from.isDisabled) || (to.isDeadEnd() && !from.isDeadEnd()) {
		t.findings.narrowsIn(from.route.WorkspaceID)
	}

	isAlternative := func(g *guard) bool { return g.anonymous != "" }
	if to.hasLogin() && slices.ContainsFunc(droppedLogins(stop{place: from}, stop{place: to}), isAlternative) {
		t.findings.narrowsIn(from.route.WorkspaceID)
	}

	for c := range to.bases {
		earlier := from.base(c.Value.name)
		if !narrows(c, earlier) {
			continue
		}

		t.findings.narrowsIn(from.route.WorkspaceID)
		if c.Value.isUnjudged() || hasNewSettings(c, earlier) {
			t.findings.addUnjudged(c.Value.name, to.route)
		}
	}
}

// hasNewSettings reports whether a login may reject the credentials that an earlier one accepts, which may be nil.
func hasNewSettings(c, earlier *config) bool {
	return c.Value.isLogin() && earlier != nil && !acceptsLike(c, earlier)
}

// reviewIncidentalLegs names the logins with other settings where a part of a called route's requests goes.
func (t *trial) reviewIncidentalLegs(j *journey) {
	for _, l := range j.legs {
		for _, to := range l.to {
			for c := range to.bases {
				if l.isIncidental && hasNewSettings(c, counterpart(l.from, to).base(c.Value.name)) {
					t.findings.addUnjudged(c.Value.name, to.route)
				}
			}
		}
	}
}
