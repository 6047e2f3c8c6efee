package diagnose

import (
	"net/http"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routing"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// grpcUnimplemented is the gRPC status for an unknown service or method.
const grpcUnimplemented = 12

// describeUpstreamError returns the reason for an upstream's own error: its status, and what in the request
// may explain it. status differs from that of the response for a gRPC error.
func (f *Facts) describeUpstreamError(x *pdk.Exchange, status int) string {
	t := &x.Text
	reason := t.Concat("the upstream responded with ", t.Int(int64(status)))
	if status != x.Response.Status {
		reason = t.Concat("the upstream responded with gRPC status ", t.Int(int64(grpcStatus(x))))
	}
	if isTranscodedStatus(x) { // the status may stand for a timeout or a broken connection
		reason = t.Concat("the call to the upstream ended with gRPC status ", t.Int(int64(grpcStatus(x))))
	}

	if len(x.Tries) == 0 || x.Relayed || f.Call.Route == nil { // a cache or a plugin got the response
		return reason
	}
	if page := f.Call.ErrorPage(); page != "" {
		return t.Concat(reason, ` "`, page, `"; `, f.Call.DescribeProtocol(x))
	}
	if lost := f.describeLostUpgrade(x); lost != "" {
		return t.Concat(reason, lost)
	}

	if mayBeMisaddressed(x) {
		reason = t.Concat(reason, " to ", f.describeSentRequest(x))
	}
	if x.Request.IsCORSPreflight() {
		return t.Concat(reason, "; it is a CORS preflight, which no cors plugin responded to")
	}
	return reason
}

// mayBeMisaddressed reports whether a wrong path or Host is a usual cause of the upstream's status.
func mayBeMisaddressed(x *pdk.Exchange) bool {
	if code := grpcStatus(x); code != 0 {
		return code == grpcUnimplemented // NOT_FOUND is about an argument of the call
	}
	switch x.Response.Status {
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusMisdirectedRequest, http.StatusLoopDetected:
		return true
	case http.StatusBadRequest, http.StatusForbidden: // servers with a list of allowed hosts use these
		return true
	}
	return false
}

// describeSentRequest returns the method, path and Host that the upstream got.
func (f *Facts) describeSentRequest(x *pdk.Exchange) string {
	t := &x.Text
	sent := t.Concat(x.Upstream.Method, " ", quotePath(x, x.Upstream.Path))
	if routing.IsPathStripped(x, f.Call.Route) {
		sent = t.Concat(sent, " (strip_path removed ", quotePath(x, x.MatchedPrefix), ")")
	}
	return t.Concat(sent, " with Host ", f.Call.DescribeHost(x))
}

// describeLostUpgrade is routing.DescribeLostUpgrade for a request whose hop-by-hop headers may have been removed.
func (f *Facts) describeLostUpgrade(x *pdk.Exchange) string {
	if f.Call.Upgrade {
		return ""
	}
	return routing.DescribeLostUpgrade(x)
}

// quotePath returns a path for a reason, masked as a record's upstream path is.
func quotePath(x *pdk.Exchange, path string) string {
	masked := requestlog.MaskPath(&x.Text, path, recordedPath(&x.Request))
	return requestlog.Quote(&x.Text, masked)
}

// recordedPath returns the client's path without the query and path parameters, which can hold session IDs.
func recordedPath(q *pdk.Request) string {
	if i := strings.IndexAny(q.RawPath, "?#;"); i >= 0 {
		return q.RawPath[:i]
	}
	return q.RawPath
}
