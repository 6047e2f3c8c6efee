package plan

import (
	"net/http"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// NoRouteMessage is what the client of a request without a route is told.
const NoRouteMessage = "no Route matched with those values"

func answersPreflights(s Step) bool { return s.Base != nil && s.Base.Plugin.Traits.AnswersPreflights }

// AnswersPreflights reports whether the route, or one of its backends, has a plugin that responds to CORS preflights.
func (r *Route) AnswersPreflights() bool {
	for share := range r.Shares {
		if slices.ContainsFunc(share.Chain.Steps, answersPreflights) {
			return true
		}
	}
	return false
}

// UnansweredPreflight ends a request whose method the route does not take.
var UnansweredPreflight = &Instance{
	Plugin: &pdk.Plugin{Name: "preflight"},
	Entity: &entity.Plugin{ID: "preflight"},
	Phases: pdk.Phases{Access: func(x *pdk.Exchange) error {
		return x.WithReason("the route does not take OPTIONS, and no CORS plugin has responded").Fail(http.StatusNotFound, NoRouteMessage)
	}},
}

// ForPreflight returns a copy of the route for a CORS preflight that it does not match. That gets 404 unless the CORS plugin responds.
func (r *Route) ForPreflight() *Route {
	after := slices.IndexFunc(r.Chain.Steps, answersPreflights) + 1
	only := &Route{RouteConfig: r.RouteConfig}
	only.Chain = r.Chain.withStep(after, Step{Base: UnansweredPreflight})
	return only
}
