package forward

import (
	"errors"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/admission"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/headers"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/revocation"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/timing"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Call sends one request or stream to its service. The caller sets the exported fields, of which the first
// three are required, and calls Release when the response has ended.
type Call struct {
	Node  *Node
	Plan  *plan.Plan
	Route *plan.Route
	// Deadlines is nil for a route without timeouts.
	Deadlines *Deadlines
	// Proxies is nil unless a plugin has called UseForwardProxy.
	Proxies *Proxies
	// Share, Access and Timing are those of a client's request.
	Share  *admission.Share
	Access *revocation.Watch
	Timing *timing.Tree
	// Plugins are those whose secrets a logged error must not show.
	Plugins []*plan.Instance
	// MaxHeaderSize raises the limit on one response header, in bytes.
	MaxHeaderSize int
	// Upgrade is set if the request asks to switch protocols.
	Upgrade bool
	// Revisit is set if the request has passed its route before.
	Revisit bool
	// Scripted is set if a script runs after the call.
	Scripted bool

	call      transport.Call
	clientCtx clientContext
	retry     retryRules
	// balanced is the upstream entity that the service's host names, or nil.
	balanced *balancer.Upstream
	// peer is the target of the current attempt, and skip has those of the earlier ones.
	peer balancer.Peer
	skip balancer.Skip
	held heldSlots
	// hostFixed is set if the route or a plugin chose the Host header, which otherwise follows the target.
	hostFixed bool
	// hedgedHost is the Host header of the hedged attempt that ended last, which x.Upstream does not hold.
	hedgedHost string
	// stream is set for TCP, TLS and UDP streams.
	stream bool
	// unreported keeps a plugin's own call from deciding the target's health.
	unreported bool
	// priorHeaders is the number of response headers that plugins set before the current attempt.
	priorHeaders int
	// lastError is the error of the final attempt, or nil if it succeeded.
	lastError *transport.Error
}

// Outcome says how a request continues after it has waited for its upstream.
type Outcome uint8

// The outcomes of a call.
const (
	ResponseReady Outcome = iota // x.Response holds the upstream's response or the gateway's error
	Upgraded                     // the upstream switched protocols, so a tunnel follows
	ClientLeft                   // the client disconnected, or its access was revoked
	tryAgain                     // another attempt follows; Run never returns this
)

// Run sends the request to the service, retrying on other targets as the retry rules allow. r is nil for
// a background request.
func (u *Call) Run(x *pdk.Exchange, r respond.Responder) Outcome {
	if u.Route.Service == nil {
		_ = x.WithReason("the route has no service").Fail(503, "no Service found with those values")
		return ResponseReady
	}
	retries := u.configure(x, r)
	admitted := u.admit(x)
	if !admitted {
		return u.failUnadmitted(x)
	}
	u.retry = u.resolveRetryRules(x, retries)
	u.hostFixed = x.Upstream.HostHeader != ""

	for try := 0; ; try++ {
		ok := u.prepareAttempt(x, try)
		if !ok {
			return ResponseReady
		}
		fault, err := u.attempt(x)
		if err != nil {
			return u.failWithoutTarget(x, try, err)
		}

		result := u.decide(x, try, fault)
		if result != tryAgain {
			return result
		}

		u.skip.Add(u.peer)
		u.retry.backoff(&u.clientCtx, try)
		if u.call.ClientGone() {
			return ClientLeft
		}
	}
}

// ClientGone reports whether the client has disconnected since the call began.
func (u *Call) ClientGone() bool { return u.call.ClientGone() }

// Target returns the address of the last target that was tried.
func (u *Call) Target() string { return u.peer.Address }

// Tunnel returns the upstream connection of an upgraded request or a stream.
func (u *Call) Tunnel() *transport.Upgraded { return u.call.Upgraded }

// Timeouts returns the service's timeouts, as plugins have changed them.
func (u *Call) Timeouts() transport.Timeouts { return u.call.Timeouts }

// configure applies the settings of the service, the route and the plugins, and returns their retry count.
func (u *Call) configure(x *pdk.Exchange, r respond.Responder) (retries int) {
	service := u.Route.Service.Entity
	u.call.Timeouts = serviceTimeouts(service)
	u.call.BufferRequest = u.Route.BufferRequest
	u.call.MaxBody = u.Node.MaxBody
	u.call.MaxLine = u.MaxHeaderSize
	u.call.Upgrade = u.Upgrade
	u.call.Informational = r
	u.call.Client = x.Client
	u.clientCtx = clientContext{Context: u.Deadlines.context(), client: x.Client}
	u.balanced, _ = u.Plan.UpstreamIn(x.Workspace, x.Upstream.Host)
	return u.applyOverrides(x, service.Retries)
}

// prepareAttempt reports whether attempt number try, counted from 0, may start. If not, it sets the response.
func (u *Call) prepareAttempt(x *pdk.Exchange, try int) bool {
	expired := u.failIfExpired(x)
	if expired {
		return false
	}
	if try > 0 && x.BeforeRetry != nil && u.balanced == nil {
		return u.runBeforeRetry(x)
	}
	return true
}

// attempt sends the request to one target, or to two if it is hedged. Its results are those of tryTarget.
func (u *Call) attempt(x *pdk.Exchange) (fault *transport.Error, err error) {
	u.priorHeaders = x.Response.Header.Len()
	mayDisplace := headers.HasSingleton(&x.Response.Header) // a cache must then store the upstream's own value
	if u.canHedge(x) {
		fault, err = u.tryHedged(x, u.retry.policy)
	} else {
		fault, err = u.tryTarget(x)
	}
	responded := fault == nil && err == nil
	if responded && (mayDisplace || x.Upstream.SavesHeader || u.readsUpstreamHeader()) {
		x.SaveUpstreamHeader(u.priorHeaders)
	}
	return fault, err
}

// decide returns what follows an attempt, and releases the target of one that failed or is retried.
func (u *Call) decide(x *pdk.Exchange, try int, fault *transport.Error) Outcome {
	switch {
	case fault != nil:
		u.releasePeer()
		if u.retry.isRetryableError(x.Upstream.Method, fault) && u.retry.allowsRetry(x, try) {
			return tryAgain
		}
		return u.failLastAttempt(x, try, fault)
	case u.call.Upgraded != nil:
		return Upgraded
	case u.retry.isRetryableStatus(x) && transport.Replayable(x) && u.retry.allowsRetry(x, try):
		x.Tries[len(x.Tries)-1].Err = "status"
		u.releasePeer()
		transport.Discard(x, u.priorHeaders)
		x.Source = pdk.SourceNone
		return tryAgain
	case x.Request.WebSocket && x.Response.Status/100 == 2: // over HTTP/2 and HTTP/3, 2xx opens the tunnel
		u.Node.Errors.FailGateway(x, 502,
			x.Text.Concat("the upstream responded to the WebSocket upgrade with ", x.Text.Int(int64(x.Response.Status)), ", not 101"))
		return ResponseReady
	default:
		u.readAhead(x)
		return ResponseReady
	}
}

// failUnadmitted ends a call that admit refused, possibly because its wait in the queue was interrupted.
func (u *Call) failUnadmitted(x *pdk.Exchange) Outcome {
	chargeWaitToGateway(x)
	u.failIfExpired(x)
	if u.call.ClientGone() {
		return ClientLeft
	}
	return ResponseReady
}

// failWithoutTarget ends a call for which DNS or the balancer had no target.
func (u *Call) failWithoutTarget(x *pdk.Exchange, try int, err error) Outcome {
	chargeWaitToGateway(x)
	if u.call.ClientGone() {
		return ClientLeft
	}
	expired := u.failIfExpired(x)
	switch {
	case expired:
	case dial.IsShortage(err):
		u.failResourceShortage(x, err)
	case try == 0:
		_ = x.WithReason(balancer.Reason(err)).Fail(503, err.Error())
	default:
		_ = x.WithReason(balancer.Reason(err)).FailWithDefault(503, "", u.Node.Errors.Type) // same format as other upstream failures
		x.Source = pdk.SourceError
	}
	return ResponseReady
}

// failLastAttempt ends a call whose failed attempt is not retried.
func (u *Call) failLastAttempt(x *pdk.Exchange, try int, fault *transport.Error) Outcome {
	u.lastError = fault
	u.Node.logFailure(x, u.Route.Service.Entity.Name, u.peer.Address, try+1, fault)
	status := x.Tries[len(x.Tries)-1].Code
	switch fault.Kind {
	case transport.ErrClient:
		return ClientLeft
	case transport.ErrShortage:
		u.failResourceShortage(x, fault.Err)
		return ResponseReady
	case transport.ErrRequestBody:
		status = 400
		if errors.Is(fault, os.ErrDeadlineExceeded) {
			status = 408 // the client was too slow
		}
	}
	u.Node.Errors.FailGateway(x, status, u.describeLastFault(x, fault))
	return ResponseReady
}

// chargeWaitToGateway extends the access phase of an exchange that got no target, so that its wait for DNS or
// in the upstream's queue counts as gateway latency.
func chargeWaitToGateway(x *pdk.Exchange) {
	if len(x.Tries) == 0 {
		x.AccessDone = clock.Now()
	}
}

// readAhead buffers a long response if the route has response_buffering, so that a slow client does not
// hold the upstream connection. gRPC is excluded because it has its own flow control. The length is
// checked first, because most responses are short and reading the route entity is likely a CPU cache
// miss.
func (u *Call) readAhead(x *pdk.Exchange) {
	if transport.CanReadAhead(x) && u.Route.Entity.ResponseBuffering && !x.IsGRPC() && !pdk.EqualFold(x.Response.Header.Get("X-Accel-Buffering"), "no") {
		transport.ReadAhead(x)
	}
}

func serviceTimeouts(e *entity.Service) transport.Timeouts {
	return transport.Timeouts{
		Connect: time.Duration(e.ConnectTimeout) * time.Millisecond,
		Write:   time.Duration(e.WriteTimeout) * time.Millisecond,
		Read:    time.Duration(e.ReadTimeout) * time.Millisecond,
	}
}

// applyOverrides applies the timeouts that plugins set, and returns their retry count, or retries if
// they set none.
func (u *Call) applyOverrides(x *pdk.Exchange, retries int) int {
	up := &x.Upstream
	if up.ConnectTimeout > 0 {
		u.call.Timeouts.Connect = up.ConnectTimeout
	}
	if up.WriteTimeout > 0 {
		u.call.Timeouts.Write = up.WriteTimeout
	}
	if up.ReadTimeout > 0 {
		u.call.Timeouts.Read = up.ReadTimeout
	}
	if up.HasRetries {
		return up.Retries
	}
	return retries
}

// logFailure logs a request's last failed attempt. It omits the target's address if the failure is
// local to this node.
func (n *Node) logFailure(x *pdk.Exchange, service, address string, tries int, fault *transport.Error) {
	id := strings.Clone(x.ID)
	level := hclog.Warn
	switch fault.Kind {
	case transport.ErrBodyStorage:
		n.Log.Error("cannot buffer the request body on this node", "request_id", id, "service", service, "error", fault.Err)
		return
	case transport.ErrShortage:
		n.Log.Warn("this node is out of resources", "request_id", id, "service", service, "error", fault.Err)
		return
	case transport.ErrClient:
		level = hclog.Debug
	default:
	}
	n.Log.Log(level, "upstream failed", "request_id", id, "service", service, "address", address, "step", x.Tries[len(x.Tries)-1].Err,
		"tries", tries, "error", fault)
}
