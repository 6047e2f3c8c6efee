package relay

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// traceHeaders are the canonical names of the headers of package propagation, without baggage.
var traceHeaders = []string{
	"Traceparent", "Tracestate", "B3", "X-B3-Traceid", "X-B3-Spanid", "X-B3-Parentspanid", "X-B3-Sampled", "X-B3-Flags",
	"Uber-Trace-Id", "Ot-Tracer-Traceid", "Ot-Tracer-Spanid", "Ot-Tracer-Sampled", "X-Amzn-Trace-Id", "X-Cloud-Trace-Context",
	"X-Datadog-Trace-Id", "X-Datadog-Parent-Id", "X-Datadog-Sampling-Priority",
}

// maxTraceBytes bounds the values that are copied, so that a client cannot make a call too large for its server.
const maxTraceBytes = 1024

// traceContext returns the request's trace headers, as the client or a tracing plugin set them. Without any,
// it names the gateway's root span, if there is one: opentelemetry runs only after the plugins that call out.
func traceContext(x *pdk.Exchange) http.Header {
	header := http.Header{}
	room := maxTraceBytes
	for _, name := range traceHeaders {
		value := x.Request.Header.Get(name)
		if value != "" && len(value) <= room && httpguts.ValidHeaderFieldValue(value) {
			header.Set(name, strings.Clone(value))
			room -= len(value)
		}
	}
	if t := &x.Trace; len(header) == 0 && t.On != 0 {
		flags := "00"
		if t.Sampled {
			flags = "01"
		}
		header.Set("Traceparent", fmt.Sprintf("00-%x-%x-%s", t.TraceID, t.Spans[0].ID, flags))
	}
	return header
}

func hasTraceContext(h http.Header) bool {
	return slices.ContainsFunc(traceHeaders, func(name string) bool { return h[name] != nil })
}
