package proxy

import (
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/forward"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/mirror"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routefilter"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routing"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// completeRequest gives a request that has passed the access phase its final headers. It may set the response.
func (rc *requestContext) completeRequest(x *pdk.Exchange) {
	shed := rc.p.errors.ShedIfOverloaded(x)
	if shed || x.Exited() {
		return
	}

	var apply func()
	if rc.afterAccess != nil {
		apply = rc.afterAccess()
	}
	if rc.hasLatePhase || (rc.p.o.AccessLog != nil && rc.p.o.AccessLog.Format != nil) {
		x.Request.SaveLogHeader()
	}

	calledPort := 0
	if rc.rules != nil {
		calledPort = rc.search.CalledPort(&x.Request)
	}
	rc.upstream.Upgrade = rc.p.headers.AddForwarded(x, rc.rules)
	if rc.rules != nil {
		rc.applyRules(x, calledPort)
	}
	if apply != nil {
		apply()
	}

	rc.recheckAfter(nil)
	rc.hops.Write(x, rc.route)
	if x.Cache != nil && !x.Exited() {
		rc.prepareCache(x)
	}
}

// applyRules applies the route's rules to a request that has passed the access phase. It may set the
// response.
//
//go:noinline
func (rc *requestContext) applyRules(x *pdk.Exchange, calledPort int) {
	if routing.RespondByRules(x, rc.rules, calledPort) {
		return
	}
	rc.rules.Filters.ChangeRequestHeaders(&x.Request.Header)
	if len(rc.rules.Mirrors) > 0 && !rc.upstream.Upgrade {
		rc.p.mirrors.Start(x, mirror.Origin{Plan: rc.plan, Route: rc.route, Hops: rc.hops, Plugins: rc.plugins})
	}
	if rc.rules.RequestTimeout > 0 || rc.rules.TryTimeout > 0 {
		rc.upstream.Deadlines = forward.StartDeadlines(x, rc.rules.RequestTimeout, rc.rules.TryTimeout)
	}
}

// callUpstream calls the service, and lets a plugin's failover or cache replace the result.
func (p *Proxy) callUpstream(rc *requestContext, x *pdk.Exchange, r Responder) forward.Outcome {
	var pluginHeaders pdk.Header
	if x.Failover != nil {
		pluginHeaders.CopyFrom(&x.Response.Header)
	}
	rc.prepareCall()
	result := rc.upstream.Run(x, r)
	if result == forward.ResponseReady && x.Failover != nil {
		result = rc.upstream.Failover(x, r, &pluginHeaders)
	}
	if result == forward.ResponseReady && x.Response.Status/100 == 3 {
		rc.mapOwnRedirect(x)
	}
	if result == forward.ResponseReady && x.Cache != nil {
		rc.response.substituteCached(x)
	}
	return result
}

// mapOwnRedirect brings a redirect to the upstream's own host back to the gateway. It precedes the caches, because a hit
// does not know which host was sent.
//
//go:noinline
func (rc *requestContext) mapOwnRedirect(x *pdk.Exchange) {
	var filters routefilter.List
	if rules := rc.route.Chain.Rules; rules != nil {
		filters = rules.Filters
	}
	if rc.route.Service != nil {
		filters.MapOwnRedirect(x, rc.upstream.SentHost(x), rc.route.Service.Base)
	}
}

// prepareCall tells the upstream call what the earlier steps have found.
func (rc *requestContext) prepareCall() {
	u := &rc.upstream
	u.Node = &rc.p.upstreams
	u.Plan = rc.plan
	u.Route = rc.route
	u.Share = &rc.share
	u.Access = rc.access
	u.Timing = rc.timing
	u.Plugins = rc.plugins
	u.Revisit = rc.hops.IsRevisit(rc.route)
	u.Scripted = rc.hasLatePhase && slices.ContainsFunc(rc.plugins, func(i *plan.Instance) bool { return i.ScriptedAfterAccess })
}
