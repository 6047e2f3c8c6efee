package proxy

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// shedIfOverloaded replaces the response with a 503 if the exchange failed to reserve memory or
// temporary file space, and reports whether it did. It is called after every step that can reserve
// memory, so the 503 is sent even if a plugin ignored the error.
func (rc *requestContext) shedIfOverloaded() bool {
	err := rc.x.Overloaded()
	if err == nil {
		return false
	}
	rc.logOverload(err)
	return rc.x.FailOverloaded()
}

// logOverload logs a failed budget reservation, at most once per second. These failures come in bursts,
// and a metric counts all of them.
//
//go:noinline
func (rc *requestContext) logOverload(err error) {
	now := rc.x.Start.Unix()
	if last := rc.p.overloadLoggedAt.Load(); now <= last || !rc.p.overloadLoggedAt.CompareAndSwap(last, now) {
		return
	}
	owner := rc.x.BudgetOwner()
	rc.p.log.Warn("request refused: see memory_budget and temp_file_budget", "request_id", strings.Clone(rc.x.ID),
		"route_id", owner.Route, "client", owner.Client.String(), "error", err)
}

// hasPluginBody reports whether a plugin has replaced or wrapped the streamed response body. Such a
// body must go through bodyFilter, which aborts the response if a memory reservation fails.
func (resp *clientResponse) hasPluginBody(x *pdk.Exchange) bool {
	return x.Response.Body != nil && x.Response.Body != resp.upstreamBody
}
