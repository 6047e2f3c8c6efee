package routing

import (
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// visitKeeper visits the keeper of a form, if its literal path is longer than floor. It returns the longest such length so far.
// The form's winner is lenientRoute, whose match is scratch.lenient. If that is nil, it is the reading's own.
func (s *formSearch) visitKeeper(f Form, lenientRoute *plan.Route, in letterCase, floor int, visit func(claim)) (longest int) {
	winner := s.exactRoute
	won := s.exact
	if lenientRoute != nil {
		winner = lenientRoute
		won = &s.scratch.lenient
	}
	if !s.mayBeKept || winner == nil {
		return floor
	}
	longest = max(floor, won.LiteralLength())
	if chain.KeptByRoute(winner.Entity) == chain.KeepsNothing {
		return longest
	}

	search := func(l *plan.Listener, q *router.Request, m *router.Match) (*plan.Route, bool) {
		if in == bothLowered {
			return s.plan.MatchMixedCaseKeeper(l, q, s.route.Workspace, won, m)
		}
		return s.plan.MatchKeeper(l, q, s.route.Workspace, won, m)
	}
	m := &s.scratch.keeper
	var keeper *plan.Route
	if in == asItIs {
		keeper = s.find(f.Method, f.Path, m, search)
	} else {
		keeper = s.matchLower(f.Method, f.Path, m, search)
	}
	if keeper == nil || m.LiteralLength() <= longest {
		return longest
	}

	if kept := s.leftBy(winner, keeper); kept != chain.KeepsNothing && s.isOther(keeper) {
		visit(claim{route: keeper, match: m, path: f.Path, kept: kept, winner: winner.Entity})
	}
	return m.LiteralLength()
}

// leftBy returns the guards of keeper that decide if winner wins a form. The plugins of another route than the request's
// excuse none, unless they decide on this request too.
func (s *formSearch) leftBy(winner, keeper *plan.Route) chain.Kept {
	if winner.Entity == s.route.Entity {
		return s.route.LeftTo(keeper)
	}
	for share := range winner.Shares {
		if s.from != stripped && s.isOther(share) && s.hasBackend(share) {
			return share.LeftTo(keeper)
		}
	}
	return chain.KeptByRoute(winner.Entity)
}
