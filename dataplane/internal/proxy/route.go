package proxy

import (
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/loop"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routing"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// routeRequest finds the route, and refuses a request that has passed it too often.
func (p *Proxy) routeRequest(rc *requestContext, x *pdk.Exchange) {
	if x.Exited() {
		return
	}
	span := rc.startSpan(pdk.TraceRouter, "kong.router", "", pdk.SpanInternal)
	rc.timing.BeginStep("router")
	found := p.matchRoute(rc, x)
	rc.timing.EndStep()
	rc.endSpan(span, !found)
	if found && rc.route.Chain.ExportsSpans {
		rc.beginTrace()
	}
	if rc.hops.IsLoop(rc.route) {
		rc.refuseLoop(x)
	}
}

// matchRoute finds the route and prepares the upstream request. If no route matches, it sets an error
// response and returns false. If the route does not allow the client's protocol, it sets an error
// response or redirect but returns true.
func (p *Proxy) matchRoute(rc *requestContext, x *pdk.Exchange) bool {
	var route *plan.Route
	var ok bool
	if x.Request.IsClientDisputed() {
		route, ok = rc.findDisputedRoute()
	} else {
		route, ok = rc.search.Find(rc.plan, x)
	}
	if !ok {
		if !x.Exited() {
			rc.search.Fail(rc.plan, x, p.log)
		}
		return false
	}

	if rc.lineage.HasParent() {
		rc.lineage.ConfineToParent(x, route)
		if x.Exited() {
			return false
		}
	}
	rc.setRoute(route)
	if rc.search.IsOnlyPreflight {
		rc.route = rc.route.ForPreflight()
	}
	rc.search.Apply(x, rc.route, p.log)
	if !x.Exited() {
		rc.search.FindReadings(rc.plan, x, rc.route)
	}
	return true
}

// setRoute records the matched route, or that of its chosen backend, its counters and its workspace.
func (rc *requestContext) setRoute(route *plan.Route) {
	x := rc.x
	if route.Chain.Rules != nil {
		route = rc.chooseBackend(route)
	}
	rc.route = route
	x.Route = route.Entity
	if rc.p.Traces.Any() && rc.explanation == nil {
		rc.claimTrace()
	}
	rc.p.traffic.SetRoute(&rc.traffic, route)
	if route.Workspace != "" {
		x.Workspace = route.Workspace
		x.View, x.WorkspaceName = rc.plan.View(route.Workspace)
	}
}

// chooseBackend returns the route of the backend that serves this request, or the route itself if it
// has no backends. The route must have rules.
func (rc *requestContext) chooseBackend(route *plan.Route) *plan.Route {
	switch rules := route.Chain.Rules; {
	case len(rules.Backends) == 0:
	case rc.explanation != nil:
		rc.explanation.AddBackends(rules.Backends)
		route = rules.Backends[0].Route
	default:
		route = routing.PickBackend(rc.plan, rules, &rc.x.Request.Header)
	}
	rc.rules = route.Chain.Rules
	return route
}

// claimTrace traces the request if an operator has asked for its route.
func (rc *requestContext) claimTrace() {
	if ids := rc.p.Traces.Claim(rc.route.Entity.ID); len(ids) > 0 {
		rc.ensureObserver().Trace(ids)
		rc.traced = true
	}
}

// refuseLoop responds with 508 to a request that has passed its route, or the rewrite phase, too often.
//
//go:noinline
func (rc *requestContext) refuseLoop(x *pdk.Exchange) {
	rc.calls.Abort(relay.ErrLoop) // the later phases of global plugins must not continue the loop
	rc.p.log.Warn("loop detected: a service, mirror or plugin leads back to the gateway", "request_id", strings.Clone(x.ID),
		"route_id", x.BudgetOwner().Route, "mirrored", rc.hops.IsMirrored())
	loop.Fail(x, "loop detected: the request has passed this route too often")
}
