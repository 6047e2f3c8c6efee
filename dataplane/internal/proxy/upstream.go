package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/balancer"
	"github.com/sluice-gateway/sluice/dataplane/internal/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/transport"
	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/expression"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// callUpstream sends the request to the service, retrying on other targets as the retry rules allow. It
// returns true if the exchange is already finished, because the connection became a tunnel or the
// client disconnected.
func (p *Proxy) callUpstream(rc *requestContext, x *pdk.Exchange, r Responder) (finished bool) {
	s := rc.route.Service
	if s == nil {
		_ = x.WithReason("the route has no service").Fail(503, "no Service found with those values")
		return false
	}
	e := s.Entity
	rc.call.Timeouts = serviceTimeouts(e)
	retries := rc.applyOverrides(x, e.Retries)
	rc.call.BufferRequest = rc.route.BufferRequest
	rc.call.MaxBody = p.o.MaxBody
	rc.call.Informational = r
	rc.call.Client = x.Client
	rc.clientCtx = clientContext{Context: rc.deadlines.context(), client: rc.call.Client}
	rc.upstream, _ = rc.plan.UpstreamIn(x.Workspace, x.Upstream.Host)
	if !rc.admitToUpstream(x) {
		chargeWaitToGateway(x)
		rc.failIfExpired(x)
		return p.finishIfClientClosed(rc, x)
	}
	rules := rc.resolveRetryRules(x, retries)
	hostFixed := x.Upstream.HostHeader != ""
	for try := 0; ; try++ {
		if rc.failIfExpired(x) || try > 0 && x.BeforeRetry != nil && rc.upstream == nil && !rc.runBeforeRetry(x, &hostFixed) {
			return false
		}
		priorHeaders := x.Response.Header.Len()
		var fault *transport.Error
		var err error
		if rules.canHedge(rc, x) {
			fault, err = p.tryHedged(rc, x, s, hostFixed, rules.policy)
		} else {
			fault, err = p.tryTarget(rc, x, s, hostFixed)
		}
		if err != nil {
			chargeWaitToGateway(x)
			if p.finishIfClientClosed(rc, x) {
				return true
			}
			switch {
			case rc.failIfExpired(x):
			case dial.IsShortage(err):
				rc.failResourceShortage(x, err)
			case try == 0:
				_ = x.WithReason(balancer.Reason(err)).Fail(503, err.Error())
			default:
				_ = x.WithReason(balancer.Reason(err)).FailWithDefault(503, "", p.o.ErrorType) // same format as other upstream failures
				x.Source = pdk.SourceError
			}
			return false
		}
		if fault == nil {
			if rc.readsUpstreamHeader() {
				x.SaveUpstreamHeader(priorHeaders)
			}
			if rc.call.Upgraded != nil {
				p.serveTunnel(rc, x, r)
				return true
			}
			if rules.isRetryableStatus(x) && rules.allowsRetry(x, try) && transport.Replayable(x) {
				x.Tries[len(x.Tries)-1].Err = "status"
				rc.releasePeer()
				transport.Discard(x)
				x.Source = pdk.SourceNone
				rc.skip.Add(rc.peer)
				if rules.backoff(&rc.clientCtx, try); p.finishIfClientClosed(rc, x) {
					return true
				}
				continue
			}
			if x.Request.WebSocket && x.Response.Status/100 == 2 { // over HTTP/2 and HTTP/3, 2xx opens the tunnel
				rc.failGateway(x, 502, "the upstream did not accept the WebSocket upgrade")
				return false
			}
			rc.readAhead(x)
			return false
		}
		rc.releasePeer()
		if rules.isRetryableError(x.Upstream.Method, fault) && rules.allowsRetry(x, try) {
			rc.skip.Add(rc.peer)
			if rules.backoff(&rc.clientCtx, try); p.finishIfClientClosed(rc, x) {
				return true
			}
			continue
		}
		rc.lastError = fault
		p.logFailure(x, e.Name, rc.peer.Address, try+1, fault)
		if fault.Kind == transport.ErrClient {
			p.finishClientClosed(rc, x)
			return true
		}
		if fault.Kind == transport.ErrShortage {
			rc.failResourceShortage(x, fault.Err)
			return false
		}
		x.Response.Header.Reset()
		status := x.Tries[len(x.Tries)-1].Code
		if fault.Kind == transport.ErrRequestBody {
			status = 400
			if errors.Is(fault, os.ErrDeadlineExceeded) {
				status = 408 // the client was too slow
			}
		}
		_ = x.WithReason(describeFault(&x.Text, fault)).FailWithDefault(status, "", p.o.ErrorType)
		x.Source = pdk.SourceError
		return false
	}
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
func (rc *requestContext) readAhead(x *pdk.Exchange) {
	if transport.CanReadAhead(x) && rc.route.Entity.ResponseBuffering && !x.IsGRPC() && !pdk.EqualFold(x.Response.Header.Get("X-Accel-Buffering"), "no") {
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
func (rc *requestContext) applyOverrides(x *pdk.Exchange, retries int) int {
	up := &x.Upstream
	if up.ConnectTimeout > 0 {
		rc.call.Timeouts.Connect = up.ConnectTimeout
	}
	if up.WriteTimeout > 0 {
		rc.call.Timeouts.Write = up.WriteTimeout
	}
	if up.ReadTimeout > 0 {
		rc.call.Timeouts.Read = up.ReadTimeout
	}
	if up.HasRetries {
		return up.Retries
	}
	return retries
}

// tryTarget picks a target and sends the request to it once. fault is the attempt's error; err is set
// if no target is available.
func (p *Proxy) tryTarget(rc *requestContext, x *pdk.Exchange, s *plan.Service, hostFixed bool) (fault *transport.Error, err error) {
	start := x.AccessDone
	if len(x.Tries) > 0 {
		start = clock.Now()
	}
	rc.timing.beginStep("balancer")
	peer, hostHeader, err := p.pickPeer(&rc.clientCtx, rc, x)
	rc.timing.endStep()
	if err != nil {
		return nil, err
	}
	rc.peer = peer
	if !hostFixed {
		x.Upstream.HostHeader = hostHeader
	}
	endpoint := rc.endpointFor(s, &x.Upstream, peer)
	if x.Request.Body != nil && len(x.Tries) == 0 {
		// Time spent reading the client's body counts toward neither upstream nor balancer latency.
		picked := clock.Now()
		fault = rc.prepareBody(x, endpoint)
		start = start.Add(clock.Now().Sub(picked))
	}
	x.UpstreamSent = clock.Now()
	x.Tries = append(x.Tries, pdk.Try{Address: peer.Address, Host: peer.Host, Start: x.UpstreamSent, Latency: x.UpstreamSent.Sub(start)})
	rc.peer.Start()
	rc.held.peer = true
	switch {
	case fault != nil:
	case rc.stream:
		fault = rc.dialStream(endpoint)
	default:
		rc.call.Context = rc.deadlines.beginTry()
		fault = endpoint.RoundTrip(x, &rc.call)
	}
	x.UpstreamFirst = clock.Now()
	last := &x.Tries[len(x.Tries)-1]
	last.Connect = rc.call.DialTime
	if fault == nil {
		reportResponse(&peer, x)
		x.Source = pdk.SourceUpstream
		last.Code = x.Response.Status
		return nil, nil
	}
	markResourceShortage(fault)
	rc.deadlines.reclassify(x, fault)
	if rc.isInterrupted() {
		fault.Kind = transport.ErrClient
		fault.Err = plan.ErrRevoked
	}
	last.Err, last.Code, last.Reason = failedStepName(fault.Kind), statusForError(fault.Kind), describeFault(&x.Text, fault)
	if last.Code == 502 && pdk.GRPCDeadlineExceeded(x, x.UpstreamFirst) {
		last.Code = 504 // the upstream aborted because the client's gRPC deadline passed
	}
	reportFailure(&peer, fault, last, x.UpstreamFirst)
	return fault, nil
}

// logFailure logs a request's last failed attempt. It omits the target's address if the failure is
// local to this node.
func (p *Proxy) logFailure(x *pdk.Exchange, service, address string, tries int, fault *transport.Error) {
	id, level := strings.Clone(x.ID), hclog.Warn
	switch fault.Kind {
	case transport.ErrBodyStorage:
		p.log.Error("cannot buffer the request body on this node", "request_id", id, "service", service, "error", fault.Err)
		return
	case transport.ErrShortage:
		p.log.Warn("this node is out of resources", "request_id", id, "service", service, "error", fault.Err)
		return
	case transport.ErrClient:
		level = hclog.Debug
	default:
	}
	p.log.Log(level, "upstream failed", "request_id", id, "service", service, "address", address, "step", x.Tries[len(x.Tries)-1].Err,
		"tries", tries, "error", fault)
}

// pickPeer picks a target. It also returns the Host header to send, which the caller ignores if the
// route has preserve_host. ctx bounds the wait for DNS.
//
// It is not inlined, because its stack frame would otherwise stay in use for the whole round trip. That
// would grow the goroutine's stack, which an idle connection then keeps. See TestIdleConnections in
// scripts/e2e.
//
//go:noinline
func (p *Proxy) pickPeer(ctx context.Context, rc *requestContext, x *pdk.Exchange) (balancer.Peer, string, error) {
	up := &x.Upstream
	if u := rc.upstream; u != nil {
		peer, err := u.Pick(ctx, x, &rc.skip)
		if err != nil {
			return peer, "", err
		}
		if u.Entity.HostHeader != "" {
			if _, port := expression.SplitHost(u.Entity.HostHeader); port != 0 {
				return peer, u.Entity.HostHeader, nil
			}
			return peer, hostHeader(&x.Text, up.Scheme, u.Entity.HostHeader, peer.Port), nil
		}
		return peer, hostHeader(&x.Text, up.Scheme, peer.Host, peer.Port), nil
	}
	if rc.forward != nil { // the proxy resolves the name, which this node may be unable to do
		peer := balancer.Peer{Address: hostHeader(&x.Text, "", up.Host, up.Port), Host: up.Host, Port: up.Port}
		return peer, hostHeader(&x.Text, up.Scheme, up.Host, up.Port), nil
	}
	span := -1
	if x.Trace.On&pdk.TraceDNS != 0 {
		span = rc.startDNSSpan(up)
	}
	peer, err := p.o.Balancer.Direct(ctx, up.Host, up.Port)
	if span >= 0 {
		x.Trace.Spans[span].Address, _ = expression.SplitHost(peer.Address)
		rc.endSpan(span, err != nil)
	}
	if err != nil {
		return peer, "", err
	}
	return peer, hostHeader(&x.Text, up.Scheme, up.Host, peer.Port), nil
}

// endpointFor returns the connection pool for a peer.
//
// It is not inlined, to keep the stacks of idle connections small. See pickPeer.
//
//go:noinline
func (rc *requestContext) endpointFor(s *plan.Service, up *pdk.Upstream, peer balancer.Peer) *transport.Endpoint {
	address := peer.Address
	key := address
	if f := rc.forward; f != nil {
		address = hostHeader(&rc.x.Text, "", peer.Host, peer.Port) // proxies allow servers by name
		key = rc.x.Text.Concat("via ", f.plain, " ", f.secure, " ", f.authorization, " ", strconv.FormatBool(rc.call.Upgrade), " ", address)
	}
	serverName := ""
	var client *balancer.ClientCertificate
	settings, schemeChanged := s.TLS, up.Scheme != s.Entity.Scheme()
	if schemeChanged {
		settings = rc.plan.TLS(s, up.Scheme) // a plugin chose the scheme
	}
	if settings != nil {
		serverName = s.Entity.TLSServerName
		if serverName == "" {
			serverName, _ = expression.SplitHost(up.HostHeader)
		}
		key = rc.x.Text.Concat(key, " ", serverName)
		if rc.upstream != nil && rc.upstream.Client != nil && s.Entity.ClientCertificate == nil {
			client = rc.upstream.Client
			key = rc.x.Text.Concat(key, " ", client.ID)
		}
		if overrides := plan.TLSOverrideKey(up); overrides != "" {
			key = rc.x.Text.Concat(key, " ", overrides)
		}
	}
	if schemeChanged {
		key = rc.x.Text.Concat(up.Scheme, " ", key)
	}
	http2 := s.Entity.HTTP2
	if http2 && rc.call.Upgrade { // the transport upgrades only HTTP/1.1 connections
		http2, key = false, rc.x.Text.Concat("upgrade ", key)
	}
	if e := s.Endpoints.Find(key); e != nil {
		return e
	}
	return s.Endpoints.Get(key, func() *transport.Endpoint {
		return rc.newEndpoint(settings.WithClientCertificate(client).WithOverrides(up), up.Scheme, address, strings.Clone(serverName), http2)
	})
}

func (rc *requestContext) newEndpoint(settings *plan.UpstreamTLS, scheme, address, serverName string, http2 bool) *transport.Endpoint {
	k := transport.EndpointKey{Network: "tcp", Address: strings.Clone(address), Protocol: transport.HTTP1}
	switch {
	case scheme == "udp":
		k.Network = "udp"
	case scheme == "grpc", scheme == "http" && http2:
		k.Protocol = transport.H2C
	case scheme == "grpcs", scheme == "https" && http2:
		k.Protocol = transport.H2
	}
	if rc.forward != nil {
		k.Proxy = rc.forward.proxyFor(settings != nil, k.Protocol, rc.call.Upgrade)
	}
	if settings == nil {
		return rc.p.o.Transport.Endpoint(k, nil)
	}
	k.TLS, k.ServerName, k.TLSID = true, serverName, settings.ID
	return rc.p.o.Transport.Endpoint(k, func() *tls.Config { return settings.Config(serverName) })
}

func statusForError(k transport.ErrorKind) int {
	switch k {
	case transport.ErrConnectTimeout, transport.ErrWriteTimeout, transport.ErrReadTimeout, transport.ErrDeadline:
		return 504
	case transport.ErrBodyTooLarge:
		return 413
	case transport.ErrBodyStorage:
		return 500
	case transport.ErrShortage:
		return 503
	case transport.ErrClient:
		return statusClientClosed
	}
	return 502
}

func failedStepName(k transport.ErrorKind) string {
	switch k {
	case transport.ErrConnect:
		return "connect"
	case transport.ErrConnectTimeout, transport.ErrReadTimeout, transport.ErrWriteTimeout, transport.ErrDeadline:
		return "timeout"
	case transport.ErrTLS:
		return "tls"
	case transport.ErrWrite:
		return "write"
	case transport.ErrRequestBody, transport.ErrBodyTooLarge, transport.ErrBodyStorage:
		return "request"
	case transport.ErrClient:
		return "client"
	case transport.ErrShortage:
		return "overload"
	}
	return "read"
}

// serveTunnel sends the 101 response, then copies data between the client and the upgraded upstream
// connection until one side closes.
func (p *Proxy) serveTunnel(rc *requestContext, x *pdk.Exchange, r Responder) {
	rc.processBufferedResponse(x) // response phases see the handshake and can reject it
	via := p.prepareResponseHeaders(x)
	for _, i := range rc.plugins {
		if i.Phases.HeaderFilter != nil && !rc.runHeaderFilter(i) {
			break
		}
	}
	p.addGatewayHeaders(x, via)
	rc.filterResponseHeaders(x)
	if x.Response.Status != 101 { // a plugin replaced the response, so there is no tunnel
		_ = rc.call.Upgraded.Close()
		x.Response.Header.Del("Connection")
		x.Response.Header.Del("Upgrade")
		if err := r.Send(x, nil); err != nil && p.log.IsDebug() {
			p.log.Debug("failed to send the complete response", "request_id", strings.Clone(x.ID), "error", err)
		}
		p.runLogPhase(rc, x)
		return
	}
	rc.slot.End()
	rc.trackTunnel()
	conn, buffered, err := r.Hijack(x)
	if err != nil {
		rc.sendErr = err
		p.log.Warn("failed to open tunnel", "request_id", strings.Clone(x.ID), "error", errors.Join(err, rc.call.Upgraded.Close()))
		p.runLogPhase(rc, x)
		return
	}
	if rc.access != nil {
		rc.call.Upgraded.Revoked = rc.access.beginTunnel()
	}
	tunnel := transport.Tunnel
	if pdk.EqualFold(x.Response.Header.Get("Upgrade"), "websocket") {
		tunnel = p.o.Transport.WebSocketTunnel
	}
	rc.sendErr = tunnel(conn, buffered, rc.call.Upgraded, rc.call.Timeouts)
	p.runLogPhase(rc, x)
}
