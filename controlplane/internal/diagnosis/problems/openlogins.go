package problems

import (
	"cmp"
	"slices"

	"github.com/sluice-gateway/sluice/shared/match/chain"
)

// Several logins become alternatives when each has an anonymous consumer. Something else must then refuse that
// consumer. A single login is not checked, because its anonymous consumer has no other use than to open the route.

var openFinding = finding{
	openAuthentication,
	"every authentication plugin of a route lets requests without credentials pass, and nothing refuses the anonymous consumer",
}

func (q *search) openLogins(s *summary) []finding {
	if q.openRouteOf(s) == "" {
		return nil
	}
	return []finding{openFinding}
}

// openQuery is equal for the places that have one chain.
type openQuery struct {
	at      place
	traffic chain.Traffic
}

// openRouteOf returns the ID of an open route on which s is a login with an anonymous consumer, or "".
func (q *search) openRouteOf(s *summary) string {
	if s.guard == nil || s.guard.anonymous == "" {
		return ""
	}

	for _, at := range q.index.placesOf(s) {
		key := openQuery{q.index.guardedPart(at), q.index.chainPlace(at).Traffic}
		open, known := q.open[key]
		if !known {
			open = q.isOpen(at)
			q.open[key] = open
		}
		if !open || !q.index.isChosenAt(at, s) {
			continue
		}
		if route := q.index.entities[ref{kindRoutes, at.route}]; route != nil && !route.public {
			return at.route
		}
	}

	return ""
}

// isOpen reports whether a request without credentials passes several logins, and no guard expects it.
func (q *search) isOpen(at place) bool {
	x := q.index
	general := x.chainAt(at)
	logins := 0
	anonymous := "" // that of the last login replaces those of the others
	for _, step := range general.Listed() {
		s := step.Base.Value
		if s.public {
			return false
		}
		if s.guard != nil && s.guard.logsIn {
			logins++
			anonymous = cmp.Or(s.guard.anonymous, anonymous)
		}
	}
	if logins < 2 || anonymous == "" {
		return false
	}

	consumer := cmp.Or(q.column("consumers.id").find(at.workspace, anonymous), q.column("consumers.username").find(at.workspace, anonymous))
	if consumer == "" {
		return false // such requests fail
	}

	var expecting []*chain.Config[*summary]
	for _, s := range slices.AppendSeq(slices.Collect(x.pluginsAt(at, guardsOn, consumer)), x.pluginsAt(at, groupEndsOn, "")) {
		expecting = append(expecting, s.config)
	}
	return servesAnonymous(x.chainAt(at, expecting...).Steps)
}

// servesAnonymous reports whether a request without credentials gets to a responder or the upstream before any step may refuse it.
func servesAnonymous(steps []chain.Step[*summary]) bool {
	var hasResponder, hasPlaceholder bool
	for _, step := range steps {
		if len(step.Overrides) > 0 {
			return false
		}
		g := step.Base.Value.guard
		if g == nil {
			continue
		}

		requiresLogin := g.logsIn && !g.yields
		refusesAll := g.endsRequests && g.refuses && g.filter == 0
		if requiresLogin || g.checksCaller || refusesAll {
			return false
		}

		switch step.Base.Stage {
		case chain.Serve:
			if !step.RespondsLast() {
				return true
			}
			hasResponder = true
		case chain.Placeholder:
			if !step.RespondsLast() {
				return false
			}
			hasPlaceholder = true
		}
	}
	return hasResponder || !hasPlaceholder
}
