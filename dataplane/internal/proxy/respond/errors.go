package respond

import (
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// StatusClientClosed is the status that nginx logs when the client disconnects before the response.
const StatusClientClosed = 499

// OverloadHeader is the response header that says which limit caused a request to be rejected.
const OverloadHeader = "X-Sluice-Overload"

// Errors sets the error responses that depend on the node's settings. It is safe for concurrent use.
type Errors struct {
	// Type is the format for clients that ask for none.
	Type pdk.ErrorType
	Log  hclog.Logger

	// overloadLoggedAt is when LogOverload last logged, in Unix seconds.
	overloadLoggedAt atomic.Int64
}

// FailGateway replaces the response with the gateway's error page for an upstream failure.
func (e *Errors) FailGateway(x *pdk.Exchange, status int, reason string) {
	x.Response.Header.Reset()
	_ = x.WithReason(reason).FailWithDefault(status, "", e.Type)
	x.Source = pdk.SourceError
}

// ShedIfOverloaded replaces the response with a 503 if the exchange failed to reserve memory or
// temporary file space, and reports whether it did. It is called after every step that can reserve
// memory, so the 503 is sent even if a plugin ignored the error.
func (e *Errors) ShedIfOverloaded(x *pdk.Exchange) bool {
	err := x.Overloaded()
	if err == nil {
		return false
	}
	e.LogOverload(x, err)
	return x.FailOverloaded()
}

// LogOverload logs a failed budget reservation, at most once per second. These failures come in bursts,
// and a metric counts all of them.
//
//go:noinline
func (e *Errors) LogOverload(x *pdk.Exchange, err error) {
	now := x.Start.Unix()
	last := e.overloadLoggedAt.Load()
	if now <= last {
		return
	}
	if !e.overloadLoggedAt.CompareAndSwap(last, now) {
		return
	}
	owner := x.BudgetOwner()
	e.Log.Warn("request refused: see memory_budget and temp_file_budget", "request_id", strings.Clone(x.ID),
		"route_id", owner.Route, "client", owner.Client.String(), "error", err)
}

// FailShortage responds with 503 because the node lacks a local resource, which cause names.
func FailShortage(x *pdk.Exchange, cause string) {
	if x.FailOverloaded() {
		return
	}
	x.Response.Header.Reset()
	x.Response.Header.Set("Retry-After", "1")
	x.Response.Header.Set(OverloadHeader, "node_resources")
	_ = x.WithReason("overload: "+cause).Fail(503, "The gateway is overloaded")
	x.Source = pdk.SourceError
}

// Fail responds with an error of the gateway, as opposed to a plugin's exit.
func Fail(x *pdk.Exchange, status int, message string) {
	_ = x.Fail(status, message)
	x.Source = pdk.SourceError
}

// ExitWithHTMLPage responds with nginx's HTML page for status, which Kong uses for redirects and for
// the errors that it leaves to nginx.
func ExitWithHTMLPage(x *pdk.Exchange, status int) {
	_ = x.ExitStatus(status)
	x.Source = pdk.SourceError
}
