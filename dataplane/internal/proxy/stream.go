package proxy

import (
	"context"
	"errors"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/forward"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/loop"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routing"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// StreamClient is the client side of a stream. It is used by a single goroutine, and the server closes
// it.
type StreamClient interface {
	// Secure terminates the client's TLS. It is not called for TLS passthrough routes.
	Secure(x *pdk.Exchange) error
	// Write sends a plugin's response to the client.
	Write(p []byte) (int, error)
	// Join copies data between the client and the upstream until one side closes or the stream is idle
	// for too long.
	Join(u *transport.Upgraded, t transport.Timeouts) error
}

// Stream handles one TCP, TLS or UDP stream, from routing to the log phase. The server must have set
// the addresses, Scheme and SNI of x. ctx bounds the wait for an upstream connection.
func (p *Proxy) Stream(ctx context.Context, x *pdk.Exchange, c StreamClient) {
	rc := p.beginRequest(x)
	rc.stream = true
	defer p.endRequest(rc)
	accepted := p.runPrereadPhase(rc, x, c)
	x.AccessDone = clock.Now()
	connected := false
	if accepted {
		connected = p.connectStream(ctx, rc, x)
	}
	if connected {
		rc.share.TrackTunnel(rc.upstream.Tunnel())
		rc.upstream.WatchTarget(x, p.o.Plan)
		upgraded := rc.upstream.Tunnel()
		unlink := p.streamLinks.Link(&x.Request, upgraded.Conn)
		defer unlink()
		if x.Request.Scheme != "udp" { // a UDP socket connects to anything
			p.traffic.Open(&rc.traffic, x, rc.route)
		}
		rc.releasePlan()
		rc.response.sendErr = c.Join(upgraded, rc.upstream.Timeouts())
		x.Request.Bytes = upgraded.Sent
		x.Response.Bytes = upgraded.Received
	}
	p.runLogPhase(rc, x)
}

// runPrereadPhase matches the route and runs the preread phases. It reports whether the stream should
// be proxied.
func (p *Proxy) runPrereadPhase(rc *requestContext, x *pdk.Exchange, c StreamClient) bool {
	if p.directives.DeniesStream(&x.Request) || rc.isPassthroughDenied() {
		rc.selectGlobalPlugins()
		return p.rejectStream(x, 403, errDenied)
	}
	if !rc.matchStreamRoute() {
		rc.selectGlobalPlugins() // for their log phases
		p.rejectStream(x, 500, rc.search.Err())
		x.Ending.Reason = rc.search.DescribeUnmatchedStream(rc.plan, x)
		return false
	}
	if p.streamLinks.IsLoop(&x.Request) {
		rc.selectGlobalPlugins()
		return p.rejectStream(x, 508, loop.ErrStream)
	}

	if x.Request.Scheme == "tls" && !rc.search.IsTLSPassthrough(x) {
		if err := c.Secure(x); err != nil {
			return p.rejectStream(x, 400, err)
		}
	}

	if rc.route.Service != nil {
		rc.search.ApplyToStream(x, rc.route) // before the plugins, which may change the target
	}
	if x.Request.Scheme != "udp" { // the connection limiter evicts UDP sessions instead
		rc.share.Admit(x, &p.gate, rc.route.Service)
	}

	rc.runAccessPhase()
	switch {
	case x.Exited():
		if x.Response.Status < 400 && len(x.Response.Buffered) > 0 {
			n, _ := c.Write(x.Response.Buffered) // the stream ends here, so a write error does not matter
			x.Response.Bytes = int64(n)
		}
		return false
	case rc.rules != nil && rc.rules.FailsShare:
		return p.rejectStream(x, 500, routing.ErrNoBackend)
	case rc.route.Service == nil:
		return p.rejectStream(x, 503, routing.ErrNoService)
	}
	return true
}

var errDenied = errors.New("access forbidden by rule")

// matchStreamRoute finds the route of a stream and reports whether there is one.
func (rc *requestContext) matchStreamRoute() bool {
	route, ok := rc.search.FindStream(rc.plan, rc.x)
	if !ok {
		return false
	}
	rc.setRoute(route)
	if s := rc.route.Service; s != nil {
		rc.x.Service = s.Entity
	}
	return true
}

// PassesThrough reports whether a route of plan.ProxyPassthrough matches a TLS connection. x is as for Stream.
func (p *Proxy) PassesThrough(x *pdk.Exchange) bool {
	p.clients.Resolve(x)
	var query router.Request
	query.Load(x)
	_, found := p.o.Plan().MatchStream(plan.ProxyPassthrough, &query, &router.Match{})
	return found
}

// isPassthroughDenied applies the allow and deny directives of proxy_listen to the streams on its ports.
func (rc *requestContext) isPassthroughDenied() bool {
	return rc.search.Listener == plan.ProxyPassthrough && rc.p.directives.DeniesRequest(&rc.x.Request)
}

// rejectStream sets the status of a stream that is not proxied and logs the reason. It always returns
// false.
func (p *Proxy) rejectStream(x *pdk.Exchange, status int, err error) bool {
	x.Response.Status = status
	x.Source = pdk.SourceError
	x.Ending = pdk.Ending{Status: status, Reason: forward.RootCause(err)}
	level := hclog.Warn
	if x.Request.Scheme == "udp" {
		level = hclog.Debug // datagrams are easy to spoof and could flood the log
	}
	p.log.Log(level, "stream refused",
		"request_id", strings.Clone(x.ID), "client", x.Request.Client.String(), "port", x.Request.Port, "sni", strings.Clone(x.Request.SNI), "error", err)
	return false
}

// connectStream connects to a target of the service, and reports whether it succeeded.
func (p *Proxy) connectStream(ctx context.Context, rc *requestContext, x *pdk.Exchange) bool {
	rc.prepareCall()
	failure := rc.upstream.ConnectStream(ctx, x)
	if failure != nil {
		p.rejectStream(x, failure.Status, failure.Err)
		x.Ending.Reason = failure.Reason
	}
	return failure == nil
}
