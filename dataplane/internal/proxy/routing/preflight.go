package routing

import (
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// findForPreflight returns the route of the request that a CORS preflight asks about, if its plugins can respond to
// the preflight. It is for a request that no route has matched.
//
//go:noinline
func (s *Search) findForPreflight(current *plan.Plan, q *pdk.Request) (*plan.Route, bool) {
	if s.Match.Undecided != nil || !q.IsCORSPreflight() {
		return nil, false
	}

	s.Query.Method = q.Header.Get("Access-Control-Request-Method")
	route, found := current.Match(s.Listener, &s.Query, &s.Match)
	s.Query.Method = q.Method
	if !found || !route.AnswersPreflights() {
		s.Match.Reset()
		return nil, false
	}

	s.IsOnlyPreflight = true
	return route, true
}
