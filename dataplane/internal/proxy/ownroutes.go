package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime/debug"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/loop"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/redact"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/subrequest"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// ServeRoute implements pdk.CallHost.
func (host *pluginHost) ServeRoute(r *http.Request) (*http.Response, error) {
	rc := host.rc
	p := rc.p
	call, err := subrequest.NewCall(r, &rc.x.Request, p.o.RealIPHeader)
	if err != nil {
		return nil, err
	}
	rc.adopt(r.Context(), call.Exchange)
	p.subrequests.Go(func() { p.serveSubrequest(call) }) //nolint:contextcheck // call holds the context
	return call.Await()
}

// adopt makes x a subrequest of this request. ctx is that of the plugin's call.
func (rc *requestContext) adopt(ctx context.Context, x *pdk.Exchange) {
	child := rc.p.contextOf(x)
	child.search.Conn = rc.search.Conn
	redact.Inherit(x, rc.x, rc.currentPlan().ToolSecrets(rc.x.Workspace))
	child.lookup.Inherit(x, &rc.lookup, &rc.x.Request, relay.ToolOf(ctx))
	x.InheritVerified(rc.x)
	if rc.currentPlan().HasVouchedHeaders() {
		child.vouched.Inherit(&x.Request.Header, &rc.x.Request.Header, relay.ToolOf(ctx).Headers)
	}
	child.lineage = rc.lineage.Child(ctx, rc.x)
}

func (p *Proxy) serveSubrequest(call *subrequest.Call) {
	defer func() {
		if r := recover(); r != nil {
			p.Counts.Panics.Add(1)
			p.log.Error("subrequest panicked", "panic", fmt.Sprint(r), "stack", string(debug.Stack()))
		}
		call.Finish()
	}()
	defer call.Exchange.Reset()
	defer call.Watch(nil)
	p.Serve(call.Exchange, call)
}

var (
	_ pdk.Rerouter       = (*pluginHost)(nil)
	_ AbortableResponder = (*reroute)(nil)
)

// reroute is the Responder of a request that a plugin has handed to another route. It passes the response through
// the parent's filters.
type reroute struct {
	*subrequest.Reroute

	parent *requestContext
	client Responder
	// watched is the parent's Client, or nil. Round trips still use it after the parent's context was reset.
	watched pdk.Client
	// sent is set once the parent has responded and logged. upgraded is set instead if the response is a 101.
	sent, upgraded bool
}

// Reroute implements pdk.Rerouter.
func (host *pluginHost) Reroute(target string, key, value any) error {
	rc := host.rc
	x := rc.x
	if rc.stream || x.Route == nil || !x.AccessDone.IsZero() {
		return errors.New("only the access phase can reroute a request")
	}
	if !strings.HasPrefix(target, "/") || !message.ValidTarget(target) {
		return x.Fail(http.StatusBadRequest, "Invalid path")
	}
	if rc.lineage.IsTooDeep() {
		loop.Fail(x, "loop detected: the request was rerouted too often")
		return nil
	}

	r := &reroute{Reroute: subrequest.NewReroute(x, rc.plugins[len(rc.plugins)-1], target), parent: rc}
	rc.adopt(context.WithValue(context.Background(), key, value), &r.Child)
	r.AddGatewayHeaders(host.Hops()) // after adopt, so that caches do not take them for a plugin's changes
	x.OnRelease(r)
	rc.reroute = r
	return x.ExitBody(http.StatusOK, "", nil) // a placeholder
}

// serve takes the parent through to its log phase.
func (r *reroute) serve(client Responder) {
	rc := r.parent
	x := rc.x
	if x.Source != pdk.SourceExit || x.Response.Status != http.StatusOK { // an error has replaced the placeholder
		rc.response.send(x, client)
		return
	}
	r.client = client
	r.watched = x.Client
	rc.p.Serve(&r.Child, r)
	switch {
	case r.upgraded:
		rc.p.runLogPhase(rc, x)
	case !r.sent:
		rc.response.finishClientClosed(x)
	}
}

// Send implements Responder.
func (r *reroute) Send(child *pdk.Exchange, filter respond.Filter) error {
	x := r.parent.x
	r.RelayResponse(filter)
	r.sent = true
	r.parent.response.send(x, r.client)
	child.Response.Sent = x.Response.Sent
	child.Response.Bytes = x.Response.Bytes
	return r.parent.response.sendErr
}

// Hijack implements Responder.
func (r *reroute) Hijack(*pdk.Exchange) (net.Conn, []byte, error) {
	rc := r.parent
	x := rc.x
	r.upgraded = true
	r.RelayHeaders()
	rc.response.completeHeaders(x)
	rc.traffic.EndPending()
	if x.Response.Status != http.StatusSwitchingProtocols {
		rc.response.sendInsteadOfTunnel(x, r.client)
		return nil, nil, errors.New("a plugin of the first route replaced the response")
	}
	rc.releasePlan()
	conn, ahead, err := r.client.Hijack(x)
	rc.response.sendErr = err
	if err == nil && rc.access != nil {
		revoked := rc.access.BeginTunnel()
		context.AfterFunc(revoked, func() { _ = conn.Close() })
	}
	return conn, ahead, err
}

// Informational implements Responder.
func (r *reroute) Informational(status int, h *pdk.Header) error {
	return r.client.Informational(status, h)
}

// Watch implements pdk.Client.
func (r *reroute) Watch(w pdk.Watcher) bool {
	return r.watched == nil || r.watched.Watch(w)
}

// Abort implements AbortableResponder.
func (r *reroute) Abort() {
	if client, ok := r.client.(AbortableResponder); ok {
		client.Abort()
	}
}
