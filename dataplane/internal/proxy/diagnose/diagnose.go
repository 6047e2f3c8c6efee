package diagnose

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/metering/counters"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/clientaddr"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/forward"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/loop"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/observe"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/redact"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/protocols/transcode"
)

// Values of pdk.Ending.Source.
const (
	sourceGateway  = "gateway"
	sourcePlugin   = "plugin"
	sourceUpstream = "upstream"
	sourceClient   = "client"
)

// headerReason is the response header in which a plugin in any language can give the reason for its
// exit. The client does not get it.
const headerReason = "X-Sluice-Reason"

// AttributeExit records i as the plugin that ended the exchange, if its phase changed x.Ending.Status. before is
// the status from before the phase.
func AttributeExit(x *pdk.Exchange, i *plan.Instance, before int) {
	if x.Ending.Status != before {
		x.Ending.Plugin = i.Plugin.Name
		x.Ending.PluginID = i.Entity.ID
	}
	if reason := x.Response.Header.Get(headerReason); reason != "" {
		x.Ending.Message = reason
		x.Response.Header.Del(headerReason)
	}
}

// FailureCode returns the counters.Sample.Failure of a finished exchange. The arguments are as in Facts.
func FailureCode(x *pdk.Exchange, call *forward.Call, sendErr error, stream bool) int {
	if x.Response.Status >= 300 {
		return 0
	}
	switch {
	case stream:
		if x.Response.Bytes == 0 {
			return counters.NoReply
		}
	case sendErr != nil:
		if e, ok := errors.AsType[*respond.SendError](sendErr); ok && e.Upstream && !call.ClientGone() {
			return counters.Truncated
		}
	case x.IsGRPC() || strings.HasPrefix(x.Upstream.Scheme, "grpc"):
		if code := transcode.Status(x); code != "" && code != "0" {
			status, _ := transcode.HTTPStatus(code) // 500 for an unknown code
			return status
		}
	}
	return 0
}

// NeedsDiagnosis reports whether a finished exchange was refused, failed or slow. failure is its
// FailureCode. This check and IsRedirectLoop are the only cost of diagnosis for a successful request.
func (rec *Recorder) NeedsDiagnosis(x *pdk.Exchange, failure int, sendErr error) bool {
	failed := failure != 0 && failure != counters.NoReply
	return x.Response.Status >= 400 || failed || sendErr != nil || rec.isSlow(x)
}

// isSlow reports whether the response began late. The time to send it does not count, because downloads,
// event streams and tunnels are long by design.
func (rec *Recorder) isSlow(x *pdk.Exchange) bool {
	limit := rec.SlowRequest
	if limit <= 0 || x.Done.Sub(x.Start) < limit {
		return false
	}
	return x.UpstreamFirst.Sub(x.Start) >= limit || x.AccessDone.Sub(x.Start) >= limit
}

// diagnose completes x.Ending, and returns the status that describes the exchange best.
func (f *Facts) diagnose(x *pdk.Exchange, failure int) (status int) {
	e := &x.Ending
	r := &x.Response
	status = r.Status
	if failure >= 400 { // a gRPC error
		status = failure
		if e.Status >= 400 {
			status = e.Status
		}
	}

	redact.Ending(f.Plugins, e)
	var reason string
	e.Outcome, e.Source, reason = f.classify(x, status)
	endedByPlugin := e.Source == sourcePlugin && e.Plugin != ""
	relayedByPlugin := e.Source == sourceUpstream && x.Relayed
	if endedByPlugin || relayedByPlugin {
		reason = x.Text.Concat(e.Plugin, ": ", reason)
	} else {
		e.Plugin = ""
		e.PluginID = ""
	}
	if e.Source == sourcePlugin || status == 401 || status == 403 {
		reason = f.AuthFailures.appendTo(x, reason)
	}

	if e.Source == sourcePlugin && status == 429 {
		reason = x.Text.Concat(reason, describeSharedAddress(x))
	}
	if e.Source == sourcePlugin || (e.Source == sourceGateway && status == 403) {
		reason = x.Text.Concat(reason, clientaddr.DescribeDispute(x))
	}
	if f.Reading != nil {
		reason = x.Text.Concat(reason, "; ", f.Reading.Describe(&x.Text))
	}
	if e.Source == sourceUpstream && loop.IsRefusal(r) {
		reason = x.Text.Concat("loop detected: ", reason)
	}
	e.Reason = reason
	return status
}

// slowConnect is how long a client must have waited for a connection for its disconnect to be the upstream's fault.
const slowConnect = 250 * time.Millisecond

// classifyDisconnect classifies an exchange whose client disconnected before the response.
func (f *Facts) classifyDisconnect(x *pdk.Exchange) (outcome, source, reason string) {
	if !f.Call.Unconnected() {
		return requestlog.Aborted, sourceClient, "the client disconnected before the response"
	}
	source = sourceClient
	if x.UpstreamFirst.Sub(x.UpstreamSent) >= slowConnect {
		source = sourceUpstream
	}
	return requestlog.Aborted, source, "no connection to the upstream was made before the client disconnected"
}

func (f *Facts) classify(x *pdk.Exchange, status int) (outcome, source, reason string) {
	e := &x.Ending
	r := &x.Response
	switch {
	case errors.Is(f.SendErr, plan.ErrRevoked):
		return requestlog.Refused, sourceGateway, f.SendErr.Error()
	case r.Status == respond.StatusClientClosed && r.UpstreamStatus != respond.StatusClientClosed && !r.HeadSent:
		return f.classifyDisconnect(x)
	case r.Status == respond.StatusClientClosed && isTranscodedStatus(x) && f.Call.ClientGone():
		return f.classifyDisconnect(x)
	case f.SendErr != nil && (f.Stream || r.Status == 101):
		return f.classifyTunnel(x)
	case status < 400 && f.SendErr != nil:
		return f.classifyIncomplete(x)
	case status < 400 && len(x.Tries) == 0 && x.Waited == 0:
		return requestlog.Slow, sourceGateway, "the response began late"
	case status < 400:
		if gateway, upstream := splitLatency(x); gateway > upstream {
			return requestlog.Slow, sourceGateway, "the response began late, mostly because of plugins or a slow request body"
		}
		return requestlog.Slow, sourceUpstream, "the response began late, mostly because of the upstream"
	case e.Reason == "" && isUpstreamStatus(x):
		return requestlog.UpstreamError, sourceUpstream, f.describeUpstreamError(x, status)
	}

	outcome = requestlog.Refused
	source = sourceGateway
	reason = e.Reason
	if status >= 500 {
		outcome = requestlog.Failed
	}
	switch {
	case e.Plugin != "":
		source = sourcePlugin
	case x.Source == pdk.SourceUpstream:
		return outcome, sourcePlugin, x.Text.Concat("a plugin changed the upstream's status from ", x.Text.Int(int64(r.UpstreamStatus)))
	}

	if reason == "" && e.Message != "" {
		reason = requestlog.Mask(x, e.Message)
	}
	if reason == "" {
		reason = x.Text.Concat("responded with ", x.Text.Int(int64(status)))
	}
	return outcome, source, reason
}

// isUpstreamStatus reports whether the response's status came from the upstream, directly or through a plugin.
func isUpstreamStatus(x *pdk.Exchange) bool {
	r := &x.Response
	unchanged := r.UpstreamStatus == r.Status && x.Ending.Status <= r.Status
	exitedAsUpstream := x.Source == pdk.SourceUpstream && x.Ending.Status == r.Status
	return x.Relayed || unchanged || exitedAsUpstream || isTranscodedStatus(x)
}

// isTranscodedStatus reports whether a plugin has replaced the upstream's status with that of the gRPC call.
func isTranscodedStatus(x *pdk.Exchange) bool {
	r := &x.Response
	mapped, ok := transcode.HTTPStatus(r.Header.Get("grpc-status"))
	return ok && x.Source == pdk.SourceUpstream && r.Status == mapped && r.Status != r.UpstreamStatus
}

// classifyIncomplete describes a response that was not sent completely.
func (f *Facts) classifyIncomplete(x *pdk.Exchange) (outcome, source, reason string) {
	const prefix = "the response was cut short: "
	sendErr, ok := errors.AsType[*respond.SendError](f.SendErr)
	switch {
	case x.Overloaded() != nil:
		return requestlog.Failed, sourceGateway, prefix + "the memory or temporary file budget is exhausted"
	case f.FilterFailed:
		return requestlog.Failed, sourcePlugin, prefix + requestlog.Mask(x, redact.Configs(f.Plugins, f.SendErr.Error()))
	case ok && sendErr.Upstream && !f.Call.ClientGone():
		f.BodyFailed = true
		return requestlog.Failed, sourceUpstream, prefix + f.Call.DescribeBodyFailure(x, sendErr.Err)
	}
	return requestlog.Aborted, sourceClient, "the client disconnected or stopped reading during the response"
}

// classifyTunnel describes a WebSocket, another upgraded connection or a stream that did not end cleanly.
func (f *Facts) classifyTunnel(x *pdk.Exchange) (outcome, source, reason string) {
	prefix := "the tunnel was cut: "
	if f.Stream {
		prefix = "the stream was cut: "
	} else if pdk.EqualFold(x.Response.Header.Get("Upgrade"), "websocket") {
		prefix = "the WebSocket was cut: "
	}

	cause := forward.RootCause(f.SendErr)
	broken, ok := errors.AsType[*transport.TunnelError](f.SendErr)
	if ok && cause == forward.TimedOut {
		cause = "stopped reading for write_timeout (" + f.Call.Timeouts().Write.String() + ")"
	}

	switch {
	case errors.Is(f.SendErr, transport.ErrTunnelIdle):
		return requestlog.Failed, sourceGateway, prefix + "idle for read_timeout (" + f.Call.Timeouts().Read.String() + ")"
	case errors.Is(f.SendErr, net.ErrClosed):
		return requestlog.Failed, sourceGateway, prefix + "this node closed the connection"
	case ok && !broken.Upstream:
		return requestlog.Aborted, sourceClient, prefix + "client: " + cause
	case ok, f.Stream: // a UDP session reports only the errors of its upstream socket
		return requestlog.Failed, sourceUpstream, prefix + "upstream: " + cause
	}
	return requestlog.Failed, sourceGateway, prefix + cause
}

// grpcStatus returns the response's gRPC status code, or 0 if it has none.
func grpcStatus(x *pdk.Exchange) int {
	text := transcode.Status(x)
	if text == "" {
		return 0
	}
	code, err := strconv.Atoi(text)
	if err != nil {
		return 2 // UNKNOWN
	}
	return code
}

// RefusalReason returns the reason for a request that the server refused without giving one. maxBody is
// nginx_http_client_max_body_size.
func RefusalReason(x *pdk.Exchange, status int, maxBody int64) string {
	switch status {
	case 408:
		return "the request headers did not arrive within nginx_http_client_header_timeout"
	case 413:
		return x.Text.Concat("the body has ", x.Text.Int(x.Request.ContentLength),
			" bytes, more than nginx_http_client_max_body_size (", x.Text.Int(maxBody), ")")
	case pdk.StatusBadCertificate:
		return "the client certificate is not trusted"
	case pdk.StatusNoCertificate:
		return "the client sent no certificate"
	}
	return pdk.StatusMessage(status)
}

// reportWouldRefuse makes the first log-only refusal the outcome of a successful exchange.
func reportWouldRefuse(x *pdk.Exchange, o *observe.Observer) {
	_, steps := o.Result()
	first := slices.IndexFunc(steps, func(s requestlog.Step) bool { return s.Result == requestlog.WouldRefuse })
	s := &steps[first]
	x.Ending = pdk.Ending{
		Outcome:  requestlog.WouldRefuse,
		Source:   sourcePlugin,
		Plugin:   s.Name,
		PluginID: s.ID,
		Reason:   x.Text.Concat(s.Name, ": ", s.Notes[0]),
	}
}
