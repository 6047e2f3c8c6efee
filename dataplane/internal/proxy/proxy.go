package proxy

import (
	"cmp"
	"context"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/balancer"
	"github.com/sluice-gateway/sluice/dataplane/internal/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/counters"
	"github.com/sluice-gateway/sluice/dataplane/internal/fairshare"
	"github.com/sluice-gateway/sluice/dataplane/internal/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/requestlog"
	"github.com/sluice-gateway/sluice/dataplane/internal/router"
	"github.com/sluice-gateway/sluice/dataplane/internal/transport"
	"github.com/sluice-gateway/sluice/shared/accesslog"
	"github.com/sluice-gateway/sluice/shared/budget"
	"github.com/sluice-gateway/sluice/shared/connlimit"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/percpu"
)

// Options configures a Proxy.
type Options struct {
	// Plan returns the current plan, which is the compiled configuration.
	Plan func() *plan.Plan
	// Balancer resolves service hosts that do not name an upstream entity.
	Balancer  *balancer.Balancer
	Transport *transport.Transport
	// Product is the name used in the Server and Via headers, such as "sluice/0.1.0".
	Product string

	// TrustedIPs are the peers whose X-Forwarded-* headers are trusted.
	// TrustUnix also trusts peers on Unix sockets.
	// RealIPHeader is the header in which a trusted peer passes the client address.
	// RealIPRecursive selects the last untrusted address in that header instead of the last address.
	TrustedIPs      []netip.Prefix
	TrustUnix       bool
	RealIPHeader    string
	RealIPRecursive bool
	// Ports maps listener ports to the ports that clients connect to. Unlisted ports map to themselves.
	Ports map[uint16]uint16
	// Tracing selects the instrumentations enabled for all requests. TraceRate is the fraction of
	// traces to sample.
	Tracing   pdk.Instrument
	TraceRate float64
	// Headers selects the headers that the gateway adds to responses.
	Headers    Headers
	UpstreamID bool // send X-Kong-Request-Id to the upstream
	// AltSvc is the Alt-Svc header that advertises HTTP/3 to TLS clients, or "" for none.
	AltSvc     string
	AllowDebug bool
	// RequestDebug enables X-Kong-Request-Debug timing output for loopback clients and for clients that
	// send DebugToken. An empty DebugToken allows loopback clients only.
	RequestDebug bool
	DebugToken   string
	ErrorType    pdk.ErrorType
	Errors       *pdk.ErrorTemplates // custom error bodies; nil uses the defaults
	MaxBody      int64               // request body limit in bytes; 0 means no limit
	Gzip         *Gzip               // nil disables compression
	Charset      string              // added to text content types that have no charset; "" means UTF-8, "off" disables
	AccessLog    *accesslog.Log
	StreamLog    *accesslog.Log // access log for streams
	Counters     *counters.Set  // nil disables traffic metrics
	Memory       *budget.Budget // memory budget for bodies; nil means no limit
	MaxMirrors   int            // mirrored requests in flight; 0 means, and the most is, 1024
	// Clients limits the client connections. It may be nil.
	Clients *connlimit.Limiter
	// KeepRevoked lets open requests and tunnels outlive their consumer and credential.
	KeepRevoked bool
	// Recent receives refused, failed and slow requests; nil keeps none. A request is slow if its response
	// begins after SlowRequest; 0 means never.
	Recent      *requestlog.Buffer
	SlowRequest time.Duration
	Logger      hclog.Logger
}

// Headers selects the headers that the gateway adds to responses.
type Headers struct {
	Server, Via, ProxyLatency, UpstreamLatency, ResponseLatency, UpstreamStatus, RequestID, Revision bool
}

// DefaultHeaders is the default of the headers setting.
var DefaultHeaders = Headers{Server: true, Via: true, ProxyLatency: true, UpstreamLatency: true, ResponseLatency: true, RequestID: true}

// Proxy handles requests and streams. It is safe for concurrent use.
type Proxy struct {
	o        Options
	log      hclog.Logger
	via      string // Via entry for HTTP/1.1; viaHTTP2 is the one for HTTP/2
	viaHTTP2 string
	ids      *requestIDs
	hedges   sync.WaitGroup
	mirrors  mirrorPool
	// refreshes limits the background refreshes of caches. They end with the mirrors.
	refreshes mirrorPool
	Counts    Counters
	// LimitedProxies lets the control plane find limiters behind an untrusted load balancer.
	LimitedProxies LimitedProxies
	// Shares divides the requests in flight among services. The routes without one share serviceless.
	Shares      fairshare.Pool
	serviceless fairshare.Usage
	// subrequests are the running requests that plugins sent to the node's own routes.
	subrequests sync.WaitGroup
	streamLinks streamLinks
	// unmatched refers to the traffic counters for requests that match no route.
	unmatched counters.Ref
	// workers counts the requestContexts created, to give each a worker number.
	workers atomic.Uint32
	// overloadLoggedAt is when logOverload last logged, in Unix seconds.
	overloadLoggedAt atomic.Int64

	directives atomic.Pointer[Directives]
	// Traces selects the requests whose plugins are recorded in Options.Recent.
	Traces requestlog.Traces
}

// Counters are the node's request and panic totals since startup, and its number of active requests.
type Counters struct {
	Requests, Panics, Active percpu.Counter
}

// New returns a Proxy with nginx's default directives.
func New(o Options) *Proxy {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Charset == "" {
		o.Charset = "UTF-8"
	}
	if o.MaxMirrors <= 0 || o.MaxMirrors > maxMirrors {
		o.MaxMirrors = maxMirrors
	}
	p := &Proxy{o: o, log: o.Logger, via: "1.1 " + o.Product, viaHTTP2: "2 " + o.Product, ids: newRequestIDs()}
	p.mirrors.ctx, p.mirrors.cancel = context.WithCancel(context.Background())
	p.mirrors.byService, p.refreshes.byService = map[string]int{}, map[string]int{}
	p.SetDirectives(defaultDirectives())
	return p
}

// requestContext holds the proxy's working state for one exchange. It is reused along with the
// exchange: the fields declared here keep their memory, while requestState is zeroed after each
// request.
type requestContext struct {
	query router.Request
	match router.Match
	// plugins are the plugin instances selected for this request.
	plugins []*plan.Instance
	// authFailures[:numAuthFailures] are the reasons why the request is anonymous.
	authFailures []authFailure
	// hops are the hop counts that the request arrived with.
	hops hopCounts
	// filter caches the method value of bodyFilter, to avoid an allocation per request.
	filter func(chunk []byte, last bool) ([]byte, error)
	// worker selects the counter shard. A requestContext usually stays on one CPU.
	worker uint32
	// slot shows the request as pending in the traffic metrics until its response begins. It is nil
	// until a request has been routed.
	slot *counters.Slot
	// keptAccess is the memory of access. It is nil until a request has been authenticated.
	keptAccess *accessWatch

	requestState
}

// requestState is the part of a requestContext that is zeroed after each request.
type requestState struct {
	p     *Proxy
	plan  *plan.Plan
	route *plan.Route
	// conn is the connection to the port of a listeners entity, and listener has the routes that can
	// match. Both are nil on proxy_listen and stream_listen.
	conn     *ListenerConn
	listener *plan.Listener
	// rules is nil for a route without backends, mirrors, filters and timeouts, and deadlines for one
	// without timeouts.
	rules     *plan.Rules
	deadlines *deadlines
	// afterAccess is nil unless a plugin has called AfterAccess.
	afterAccess func() func()
	// recheck is zero unless a plugin has called RecheckOnChange.
	recheck recheck
	// forward is nil unless a plugin has called UseForwardProxy.
	forward *forwardProxies
	// access is nil unless the request is authenticated.
	access *accessWatch
	// explanation is nil except in Explain.
	explanation *Explanation
	// series is the route's counter series, or nil if it has none yet. It is loaded during routing,
	// while the route is in the CPU cache.
	series    *counters.Series
	x         *pdk.Exchange
	call      transport.Call
	clientCtx clientContext
	skip      balancer.Skip
	// upstream is the upstream entity that the service's host names, or nil. peer is the target of the
	// current attempt.
	upstream *balancer.Upstream
	peer     balancer.Peer
	held     heldSlots
	share    serviceShare
	// upstreamBody is the response body before plugins could wrap it.
	upstreamBody pdk.Body
	// lastError is the error of the final attempt, or nil if it succeeded.
	lastError *transport.Error
	// sendErr is the error that prevented the response from being sent completely, or that cut a tunnel or stream.
	sendErr error
	// timing is nil unless the client asked for request debugging.
	timing *timing
	// observer is nil unless the request is traced or has a log-only plugin.
	observer *observer
	// calls is nil until a plugin calls out.
	calls atomic.Pointer[callScope]
	// accessed is the number of plugins that the access phase has reached.
	accessed int
	// pluginErrors counts the plugin phases that failed.
	pluginErrors int
	// hasLatePhase is set if a selected plugin runs after the upstream call, and so needs the headers that the client sent.
	hasLatePhase bool
	// hasCapturePhase is set if a selected plugin has a Capture phase.
	hasCapturePhase bool
	// traced is set if an operator traces the request, and wouldRefuse if a log-only plugin would have refused it.
	traced, wouldRefuse bool
	// stream is set for TCP, TLS and UDP streams.
	stream bool
	// countsHops is set if the request has passed a Sluice gateway before.
	countsHops bool
	// misdirected is set if the request came on a connection that is not valid for its listener.
	misdirected bool
	// shedInFilter is set if a header filter failed to reserve memory or ran into a loop, so the response was
	// replaced. Body filters are then skipped, because they expect the original response.
	shedInFilter bool
	// filterFailed is set if a body filter returned an error or panicked.
	filterFailed bool
	// bodyFailed is set if the upstream's response body could not be read.
	bodyFailed bool
	// numAuthFailures is the number of this request's entries in authFailures.
	numAuthFailures uint8
	// clientClosed is set if a plugin detected that the client disconnected.
	clientClosed bool
}

// Serve handles one parsed request, through to the log phase. The server owns x and resets it
// afterwards.
func (p *Proxy) Serve(x *pdk.Exchange, r Responder) {
	if p.o.MaxBody > 0 && x.Request.ContentLength > p.o.MaxBody {
		p.Refuse(x, r, 413) // before plugins run, since they may buffer the whole body
		return
	}
	rc := p.beginRequest(x)
	defer p.endRequest(rc) // deferred, so that a panic, which the server recovers, does not leak counts
	if rc.isClientDenied(&x.Request) {
		p.respondForbidden(rc, x, r)
		return
	}
	p.handleRequest(rc, x, r)
}

// contextOf returns the requestContext that is kept with an exchange.
func (p *Proxy) contextOf(x *pdk.Exchange) *requestContext {
	rc, ok := x.Kept.(*requestContext)
	if !ok {
		rc = &requestContext{worker: p.workers.Add(1)}
		x.Kept = rc
	}
	return rc
}

// beginRequest returns the exchange's requestContext and initializes what every request needs: the
// plan, request ID, memory budget and client address.
func (p *Proxy) beginRequest(x *pdk.Exchange) *requestContext {
	rc := p.contextOf(x)
	rc.p, rc.plan, rc.x = p, p.o.Plan(), x
	if x.Start.IsZero() {
		x.Start = clock.Now()
	}
	x.View, x.Revision = rc.plan, rc.plan.Position.Revision
	x.ID, x.Errors = p.ids.next(&x.Text), p.o.Errors
	x.SetBudget(p.o.Memory)
	p.resolveClient(x)
	if rc.conn != nil {
		rc.selectListener()
	}
	copyMethodAndQuery(x)
	rc.readHops(&x.Request.Header)
	p.Counts.Active.Add(1)
	return rc
}

// endRequest releases what the request holds and resets the context for reuse.
func (p *Proxy) endRequest(rc *requestContext) {
	rc.releaseUpstream()
	rc.releaseShare()
	rc.slot.End()
	p.Counts.Active.Add(-1)
	if !rc.stream {
		p.Counts.Requests.Add(1)
	}
	rc.endCalls()
	rc.hops = rc.hops[:0]
	clear(rc.plugins)
	rc.plugins = rc.plugins[:0]
	rc.query.Reset()
	rc.match.Reset()
	rc.requestState, rc.clientClosed = requestState{}, false
}

// Refuse responds to a malformed or oversized request with the error page for status. The
// nginx-specific statuses 494 to 496 are sent as 400. Global plugins see the response. The caller may
// give the reason in x.Ending.
func (p *Proxy) Refuse(x *pdk.Exchange, r Responder, status int) {
	rc := p.beginRequest(x)
	defer p.endRequest(rc)
	x.WithReason(cmp.Or(x.Ending.Reason, refusalReason(status)))
	switch message := pdk.StatusMessage(status); status {
	case 501, 505:
		exitWithHTMLPage(x, status)
	case 494, pdk.StatusBadCertificate, pdk.StatusNoCertificate:
		_ = x.FailWithDefault(400, message, p.o.ErrorType)
	default:
		_ = x.FailWithDefault(status, message, p.o.ErrorType)
	}
	x.Source = pdk.SourceError
	rc.selectGlobalPlugins()
	x.AccessDone = clock.Now()
	p.sendResponse(rc, x, r)
}

// handleRequest runs the rewrite phase, routing and the access phase, calls the upstream unless a
// plugin has exited, and sends the response.
func (p *Proxy) handleRequest(rc *requestContext, x *pdk.Exchange, r Responder) {
	x.Client, _ = r.(pdk.Client)
	if !p.o.KeepRevoked {
		x.OnConsumer(watchAccess)
	}
	removeConnectionListedHeaders(&x.Request.Header)
	if p.o.RequestDebug {
		rc.startRequestDebug(x)
	}
	if p.o.Tracing != 0 {
		x.Trace.Begin(p.o.Tracing, p.o.TraceRate, x.Start)
	}

	rc.refuseLoop(x)
	rc.timing.beginStep("rewrite")
	for _, i := range rc.plan.Rewrites {
		if x.Exited() {
			break
		}
		if i.WebSocketOnly && !x.Request.OpensWebSocket() {
			continue
		}
		if rc.conditionMetInRewrite(i) && !rc.runTracedPhase(pdk.TraceRewrite, "kong.rewrite.plugin", i, i.Phases.Rewrite) {
			break
		}
	}
	rc.timing.endStep()
	rc.timing.beginStep("access")
	if !x.Exited() {
		span := rc.startSpan(pdk.TraceRouter, "kong.router", "", pdk.SpanInternal)
		rc.timing.beginStep("router")
		found := p.matchRoute(rc, x)
		rc.timing.endStep()
		rc.endSpan(span, !found)
		rc.refuseLoop(x)
	}
	if x.Exited() {
		rc.selectGlobalPlugins()
	} else {
		p.trackPendingRequest(rc, x)
		rc.admitToService(x)
		rc.runAccessPhase()
	}
	rc.timing.endStep()
	x.AccessDone = clock.Now()
	if !rc.shedIfOverloaded() && !x.Exited() {
		rc.completeRequest(x)
	}
	if x.Cache != nil && !x.Exited() {
		rc.prepareCache(x)
	}
	if !x.Exited() {
		if p.callUpstream(rc, x, r) || x.Failover != nil && p.failover(rc, x, r) {
			return
		}
		if x.Cache != nil {
			rc.substituteCached(x)
		}
		rc.upstreamBody = x.Response.Body
		if !rc.shedIfOverloaded() && x.Upstream.BufferResponse {
			if !rc.bufferResponse(x) {
				p.finishClientClosed(rc, x)
				return
			}
			rc.processBufferedResponse(x)
		}
	}
	p.sendResponse(rc, x, r)
}

// sendResponse runs the header and body filters, sends the response and runs the log phase.
func (p *Proxy) sendResponse(rc *requestContext, x *pdk.Exchange, r Responder) {
	if rc.isInterrupted() {
		rc.refuseRevoked(x)
	}
	if rc.clientClosed {
		p.finishClientClosed(rc, x)
		return
	}
	rc.shedIfOverloaded()
	via := p.prepareResponseHeaders(x)
	hasBodyFilter, keepsLength := false, true
	rc.timing.beginStep("header_filter")
	if rc.hasCapturePhase {
		rc.runCapturePhases(x)
	}
	for _, i := range rc.plugins {
		if i.Phases.HeaderFilter != nil && !rc.runHeaderFilter(i) {
			hasBodyFilter = hasBodyFilter && !rc.shedInFilter
			break
		}
		if i.Phases.BodyFilter != nil {
			hasBodyFilter, keepsLength = true, keepsLength && i.Phases.KeepsBody
		}
	}
	rc.timing.endStep()
	p.addGatewayHeaders(x, via)
	rc.timing.addHeader(x)
	if x.Source != pdk.SourceError {
		p.addCharset(x)
	}
	rc.filterResponseHeaders(x)
	var filter func(chunk []byte, last bool) ([]byte, error)
	if hasBodyFilter {
		x.HeaderDone = clock.Now()
	}
	if hasBodyFilter && !keepsLength && rc.keepsLocalLength(x) {
		filter = rc.filterLocalBody(x)
	} else if hasBodyFilter || rc.hasPluginBody(x) {
		if !keepsLength {
			x.Response.ContentLength = -1
			x.Response.Header.Del("Content-Length")
		}
		if rc.filter == nil {
			rc.filter = rc.bodyFilter
		}
		filter = rc.filter
	}
	if rc.access != nil {
		rc.access.wrapResponse(x)
	}
	if p.o.Gzip != nil && p.o.Gzip.shouldCompress(x, p.o.Product) && x.TryReserve(gzipMemory) {
		filter = p.o.Gzip.compress(x, filter)
	}
	rc.slot.End()
	rc.share.endWait()
	if err := r.Send(x, filter); err != nil {
		rc.sendErr = err
		if !x.Response.HeadSent && rc.call.ClientGone() {
			x.Response.Status = statusClientClosed
		}
		if p.log.IsDebug() {
			p.log.Debug("failed to send the complete response", "request_id", strings.Clone(x.ID), "error", rc.redact(nil, err))
		}
	}
	p.runLogPhase(rc, x)
}

// finishIfClientClosed finishes the exchange if the client has disconnected, and reports whether it
// did.
func (p *Proxy) finishIfClientClosed(rc *requestContext, x *pdk.Exchange) bool {
	if !rc.call.ClientGone() {
		return false
	}
	p.finishClientClosed(rc, x)
	return true
}

// finishClientClosed finishes an exchange whose client disconnected before the response. Nothing is
// sent, and the request is logged with status 499. If the disconnect stands for a revocation, it sends 401.
func (p *Proxy) finishClientClosed(rc *requestContext, x *pdk.Exchange) {
	if rc.isInterrupted() {
		p.sendResponse(rc, x, rc.access.client)
		return
	}
	r := &x.Response
	r.Header.Reset()
	r.Status, r.UpstreamStatus, r.Reason, r.ContentLength, r.Body, r.Buffered = statusClientClosed, 0, "", 0, nil, nil
	x.Source = pdk.SourceError
	p.runLogPhase(rc, x)
}

// statusClientClosed is the status that nginx logs when the client disconnects before the response.
const statusClientClosed = 499

// runLogPhase runs the plugins' log phases, records metrics and writes the access log.
func (p *Proxy) runLogPhase(rc *requestContext, x *pdk.Exchange) {
	x.Done = clock.Now()
	if rc.access != nil {
		rc.endAccessWatch()
	}
	failure := rc.failureCode(x)
	if rc.needsDiagnosis(x, failure) || rc.traced || rc.wouldRefuse {
		p.recordRequest(rc, x, failure)
	}
	rc.timing.beginStep("log")
	for _, i := range rc.plugins {
		if i.Phases.Log != nil {
			rc.runPluginLog(i)
		}
	}
	rc.timing.endStep()
	rc.logTiming(x)
	if p.o.Counters != nil {
		p.recordMetrics(rc, x, failure)
	}
	log := p.o.AccessLog
	if rc.stream {
		log = p.o.StreamLog
	}
	if log != nil {
		log.Write(x)
	}
}
