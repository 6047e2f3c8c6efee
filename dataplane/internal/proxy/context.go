package proxy

import (
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/admission"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/caching"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/callscope"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/clientaddr"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/diagnose"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/forward"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/headers"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/loop"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/observe"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/revocation"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routing"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/subrequest"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/timing"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/traffic"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// requestContext holds the proxy's working state for one exchange. It is reused along with the
// exchange: the fields declared here keep their memory, while requestState is zeroed after each
// request.
type requestContext struct {
	host    pluginHost
	lineage subrequest.Lineage

	search  routing.Search
	traffic traffic.Tracker
	// plugins are the plugin instances selected for this request.
	plugins []*plan.Instance
	// reading is the one whose guards are running, or nil.
	reading *routing.Reading
	// verdicts are those of the guards that have run, if the request may have readings.
	verdicts routing.Verdicts
	// responders wait for the phase Serve.
	responders []responder
	// early holds the configs that dynamic ordering has run ahead of their priority.
	early plan.EarlyChoices
	// authFailures are the reasons why the request is anonymous.
	authFailures diagnose.AuthFailures
	// rechecks are those that plugins asked for with RecheckOnChange.
	rechecks []recheck
	// onFinalStatus holds the callbacks of OnFinalStatus.
	onFinalStatus []func(*pdk.Exchange)
	// hops are the hop counts that the request arrived with.
	hops loop.Hops
	// filter caches the method value of bodyFilter, to avoid an allocation per request.
	filter respond.Filter
	// keptAccess is the Watch that requestState.access reuses. It is nil until a request has been authenticated.
	keptAccess *revocation.Watch
	// lookup lets a cache see the request as the upstream would.
	lookup caching.Lookup

	requestState
}

// requestState is the part of a requestContext that is zeroed after each request.
type requestState struct {
	p *Proxy
	// plan is nil once the request is a stream; see releasePlan.
	plan  *plan.Plan
	route *plan.Route
	// rules is nil for a route without backends, mirrors, filters and timeouts.
	rules *plan.Rules
	// afterAccess is nil unless a plugin has called AfterAccess.
	afterAccess func() func()
	// taker is the config that has taken the request, or nil; see pdk.Exchange.Serve.
	taker *plan.Instance
	// vouched removes the headers that only plugins may send to the backend.
	vouched headers.Vouched
	// reroute is nil unless a plugin has handed the request to another route.
	reroute *reroute
	// access is nil unless the request is authenticated.
	access *revocation.Watch
	// explanation is nil except in Explain.
	explanation *explain.Explanation
	x           *pdk.Exchange
	share       admission.Share
	upstream    forward.Call
	response    clientResponse
	// timing is nil unless the client asked for request debugging.
	timing *timing.Tree
	// observer is nil unless the request is traced or has a log-only plugin.
	observer *observe.Observer
	// calls is the context of the plugins' calls.
	calls callscope.Scope
	// accessed is the number of plugins that the access phase has reached.
	accessed int
	// pluginErrors counts the plugin phases that failed.
	pluginErrors int
	// hasLatePhase is set if a selected plugin runs after the upstream call, and so needs the headers that the client sent.
	hasLatePhase bool
	// hasCapturePhase is set if a selected plugin has a Capture phase.
	hasCapturePhase bool
	// precedesClaims is Step.PrecedesClaims of the step whose condition is being evaluated.
	precedesClaims bool
	// traced is set if an operator traces the request.
	traced bool
	// ignoredHTTPS is the result of clientaddr.IgnoresHTTPS.
	ignoredHTTPS bool
	// stream is set for TCP, TLS and UDP streams.
	stream bool
	// clientClosed is set if a plugin detected that the client disconnected.
	clientClosed bool
}

func newRequestContext() *requestContext {
	rc := new(requestContext)
	rc.host = pluginHost{rc: rc}
	return rc
}

// contextOf returns the requestContext that is kept with an exchange.
func (p *Proxy) contextOf(x *pdk.Exchange) *requestContext {
	rc, ok := x.Kept.(*requestContext)
	if !ok {
		rc = newRequestContext()
		rc.traffic = p.traffic.NewTracker()
		x.Kept = rc
		x.SetHost(&rc.host)
	}
	return rc
}

// newContext returns a requestContext for an exchange that no server owns, such as a cache refresh.
func (p *Proxy) newContext(current *plan.Plan, x *pdk.Exchange) *requestContext {
	rc := newRequestContext()
	rc.bind(p, current, x)
	return rc
}

// bind prepares a zero requestState for use.
func (rc *requestContext) bind(p *Proxy, current *plan.Plan, x *pdk.Exchange) {
	rc.p = p
	rc.plan = current
	rc.x = x
	rc.response.rc = rc
	x.Countries = p.o.Countries
}

// releasePlan lets an established stream keep only its route and plugins. A stream may stay open for months,
// and would otherwise keep its whole outdated plan in memory.
func (rc *requestContext) releasePlan() {
	if rc.plan == nil {
		return
	}

	for _, i := range rc.plugins {
		i.AddStreams(1)
	}
	rc.plan.Generation.Requests.Add(-1)

	rc.x.View = rc.plan.StreamView(rc.x)
	rc.plan = nil
	rc.upstream.Plan = nil
}

// releaseQueues lets the node close the log queues that it has kept open for this request.
func (rc *requestContext) releaseQueues() {
	if rc.plan != nil {
		rc.plan.Generation.Requests.Add(-1)
		return
	}
	for _, i := range rc.plugins {
		i.AddStreams(-1)
	}
}

// currentPlan returns the request's plan, or for a stream the active one.
func (rc *requestContext) currentPlan() *plan.Plan {
	if rc.plan != nil {
		return rc.plan
	}
	return rc.p.o.Plan()
}

// beginRequest returns the exchange's requestContext and initializes what every request needs: the
// plan, request ID, memory budget and client address.
func (p *Proxy) beginRequest(x *pdk.Exchange) *requestContext {
	rc := p.contextOf(x)
	rc.bind(p, p.o.Plan(), x)
	rc.plan.Generation.Requests.Add(1)
	if x.Start.IsZero() {
		x.Start = clock.Now()
	}

	x.View = rc.plan
	x.Secrets.Workspace = rc.plan.AllSecretNames()
	x.Revision = rc.plan.Position.Revision
	if id := p.DefaultWorkspaceID.Load(); id != nil {
		x.DefaultWorkspaceID = *id
	}

	x.ID = p.ids.Next(&x.Text)
	x.Errors = p.o.Errors
	x.SetBudget(p.o.Memory)
	p.clients.Resolve(x)
	rc.ignoredHTTPS = clientaddr.IgnoresHTTPS(&x.Request)
	if rc.search.Conn != nil {
		rc.search.SelectListener(rc.plan, x)
	}

	routing.CopyMethodAndQuery(x)
	rc.hops.Read(&x.Request.Header)
	p.Counts.Active.Add(1)
	return rc
}

// endRequest releases what the request holds and resets the context for reuse.
func (p *Proxy) endRequest(rc *requestContext) {
	rc.upstream.Release()
	rc.share.Release()
	rc.releaseQueues()
	rc.traffic.Reset()
	p.Counts.Active.Add(-1)
	if !rc.stream {
		p.Counts.Requests.Add(1)
	}

	rc.endCalls()
	rc.hops.Reset()
	rc.authFailures.Reset()
	clear(rc.rechecks)
	rc.rechecks = rc.rechecks[:0]
	clear(rc.onFinalStatus)
	rc.onFinalStatus = rc.onFinalStatus[:0]
	rc.lineage.Reset()
	clear(rc.plugins)
	rc.plugins = rc.plugins[:0]
	clear(rc.responders)
	rc.responders = rc.responders[:0]
	rc.early.Reset()
	rc.search.Reset()
	rc.verdicts.Reset()
	rc.lookup.Reset()
	rc.requestState = requestState{}
}

// endCalls cancels the calls that are still running when the request ends.
func (rc *requestContext) endCalls() {
	if rc.access != nil {
		_ = rc.access.Stop() // after a panic, it could still abort the calls of the next request
	}
	rc.calls.End()
}
