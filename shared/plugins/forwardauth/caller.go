package forwardauth

import (
	"crypto/sha256"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
)

// impersonalHeaders vary between the requests of one caller, and carry no credential.
var impersonalHeaders = []string{
	"Accept", "Accept-Encoding", "Accept-Language", "Cache-Control", "Pragma", "Priority", "Referer", "User-Agent",
	"Sec-Fetch-Dest", "Sec-Fetch-Mode", "Sec-Fetch-Site", "Sec-Fetch-User", "Kong-Debug",
	"Kong-Request-ID", "X-Kong-Request-ID", "X-Request-ID", "X-Correlation-ID", "Traceparent", "Tracestate",
	"B3", "X-B3-TraceId", "X-B3-SpanId", "X-B3-ParentSpanId", "X-B3-Sampled", "X-Amzn-Trace-Id", "X-Cloud-Trace-Context",
	"Uber-Trace-Id", "OT-Tracer-TraceId", "OT-Tracer-SpanId", "OT-Tracer-Sampled", "X-Trace-ID", "Sentry-Trace", "Baggage",
	"X-Datadog-Trace-Id", "X-Datadog-Parent-Id", "X-Datadog-Sampling-Priority",
}

// identifyCaller publishes who the authorization server admitted. The headers that it returned may name
// only a role, and any header that it received may be the credential, so both make up the identity.
func (p *plugin) identifyCaller(x *pdk.Exchange, response http.Header) {
	var facts []string
	for _, name := range p.UpstreamHeaders {
		if value := strings.Join(response.Values(name), ","); value != "" {
			facts = append(facts, name+"="+value)
		}
	}
	if len(facts) == 0 && x.Credential == (pdk.Credential{}) {
		x.MarkCallerUnknown()
		return
	}
	var sent []pdk.Field
	for _, f := range x.Request.Header.Fields() {
		if p.forwards(f.Name) && !auth.MatchesHeader(f.Name, impersonalHeaders...) {
			sent = append(sent, pdk.Field{Name: strings.ToLower(f.Name), Value: f.Value})
		}
	}
	// The order of values under one name matters, because servers often read only the first.
	slices.SortStableFunc(sent, func(a, b pdk.Field) int { return strings.Compare(a.Name, b.Name) })
	for _, f := range sent {
		facts = append(facts, f.Name+":"+f.Value)
	}
	sum := sha256.Sum256([]byte(strings.Join(facts, "\n")))
	x.DistinguishCaller("forward-auth", string(sum[:]))
}
