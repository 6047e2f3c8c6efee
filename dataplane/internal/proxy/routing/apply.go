package routing

import (
	"cmp"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/clientaddr"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Apply prepares the upstream request for route, which is the one found or that of its backend. If the route does
// not allow the request, it sets an error response or redirect.
func (s *Search) Apply(x *pdk.Exchange, route *plan.Route, log hclog.Logger) {
	x.Captures.Names = append(x.Captures.Names, s.Match.Names...)
	x.Captures.Values = append(x.Captures.Values, s.Match.Values...)
	x.Captures.Absent = s.Match.Absent
	if filters := filtersOf(route); filters.ResolvesClient() {
		prepareUpstreamRequest(x, route, s.Match.Prefix, log) // first, because X-Forwarded-Prefix depends on it
		filters.AdmitClient(x)
		s.Query.Source = x.Request.Client
		if !x.Exited() {
			rejectProtocol(x, route)
		}
		return
	}
	if rejectProtocol(x, route) {
		return
	}
	prepareUpstreamRequest(x, route, s.Match.Prefix, log)
}

// rejectProtocol sets an error response or redirect if the route does not allow the client's protocol,
// and reports whether it did.
func rejectProtocol(x *pdk.Exchange, r *plan.Route) (rejected bool) {
	q := &x.Request
	secure := q.ForwardedProto == "https"
	fail := func(status int, message, reason string) bool {
		respond.Fail(x.WithReason(reason), status, message)
		return true
	}

	if r.GRPC != 0 {
		if !strings.HasPrefix(q.Header.Get("Content-Type"), "application/grpc") {
			return fail(415, "Non-gRPC request matched gRPC route",
				x.Text.Concat("the route accepts only gRPC, and the Content-Type is ", describeContentType(x)))
		}
		if q.Proto < 20 {
			x.Response.Header.Set("Connection", "Upgrade")
			x.Response.Header.Set("Upgrade", "HTTP/2")
			return fail(426, "Please use HTTP2 protocol", x.Text.Concat("the route accepts only gRPC, which needs HTTP/2, and the request is ", q.Protocol()))
		}
		if r.GRPC == plan.GRPCOverTLS && !secure {
			x.Response.Header.Set("grpc-status", "1")
			x.Response.Header.Set("grpc-message", "gRPC request matched gRPCs route")
			_ = x.WithReason(describeTLSOnly(x, "gRPC over TLS")).ExitBody(200, "application/grpc", nil)
			x.Source = pdk.SourceError
			return true
		}
		return false
	}

	if r.IsHTTPSOnly() && !secure {
		requireHTTPS(x, r, "")
		return true
	}

	if r.WebSocket && !q.OpensWebSocket() {
		x.Response.Header.Set("Connection", "Upgrade")
		x.Response.Header.Set("Upgrade", "websocket")
		return fail(426, "Please use WebSocket protocol", x.Text.Concat("the route accepts only WebSocket handshakes", DescribeLostUpgrade(x)))
	}
	return false
}

// requireHTTPS responds to a request without TLS as a route that accepts only HTTPS says. reason starts that of a refusal.
func requireHTTPS(x *pdk.Exchange, r *plan.Route, reason string) {
	q := &x.Request
	status := r.Entity.HTTPSRedirectStatusCode
	if status == 0 || status == 426 {
		x.Response.Header.Set("Connection", "Upgrade")
		x.Response.Header.Set("Upgrade", "TLS/1.2, HTTP/1.1")
		respond.Fail(x.WithReason(concat(&x.Text, reason, describeTLSOnly(x, "HTTPS"))), 426, "Please use HTTPS protocol")
		return
	}

	uri := q.RawPath
	if q.HasQuery {
		uri = x.Text.Concat(uri, "?", q.RawQuery)
	}
	host := q.ForwardedHost
	if q.Trusted {
		host = cmp.Or(q.Header.Get("X-Forwarded-Host"), host) // including its port
	}
	x.Response.Header.Set("Location", x.Text.Concat("https://", host, uri))
	respond.ExitWithHTMLPage(x, status)
}

// DescribeLostUpgrade returns a clause, to append to a reason, about a request that began as a WebSocket handshake
// and no longer is one, or "". Sec-WebSocket-Key shows that, because proxies drop only the hop-by-hop headers.
func DescribeLostUpgrade(x *pdk.Exchange) string {
	q := &x.Request
	if !q.Header.Has("Sec-WebSocket-Key") || q.OpensWebSocket() {
		return ""
	}
	const advice = ": a proxy in front of the gateway must use HTTP/1.1, and forward Upgrade and Connection"
	if q.Proto != 11 {
		return x.Text.Concat("; the WebSocket handshake arrived over ", q.Protocol(), ", which has no Upgrade", advice)
	}
	return "; the WebSocket handshake arrived without 'Upgrade: websocket' or without 'Connection: Upgrade'" + advice
}

// describeTLSOnly returns the reason for refusing a request without TLS on a route that accepts only protocol.
func describeTLSOnly(x *pdk.Exchange, protocol string) string {
	cause := clientaddr.DescribePlainHTTP(x, clientaddr.IgnoresHTTPS(&x.Request))
	return x.Text.Concat("the route accepts only ", protocol, "; ", cause)
}

// describeContentType returns the request's media type, without its parameters.
func describeContentType(x *pdk.Exchange) string {
	mediaType, _, _ := strings.Cut(x.Request.Header.Get("Content-Type"), ";")
	if mediaType == "" {
		return "missing"
	}
	return requestlog.Quote(&x.Text, mediaType)
}
