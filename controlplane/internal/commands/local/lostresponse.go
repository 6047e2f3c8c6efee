package local

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
)

// ErrMayBeApplied means that a write was sent, and its outcome is unknown.
var ErrMayBeApplied = errors.New("the response was lost, so the change may have been applied")

// isWrite reports whether a request can change something. path includes the query.
func isWrite(method, path string) bool {
	return method != http.MethodGet && !strings.Contains(path, "?dry_run=1")
}

// traceSending returns a context for a request, and a flag that is set once all of the request has been written.
func traceSending(ctx context.Context) (context.Context, *atomic.Bool) {
	sent := new(atomic.Bool)
	trace := &httptrace.ClientTrace{WroteRequest: func(info httptrace.WroteRequestInfo) {
		if info.Err == nil {
			sent.Store(true)
		}
	}}
	return httptrace.WithClientTrace(ctx, trace), sent
}

// isProxyFailure reports whether a proxy in front of the Admin API says that it got no response.
func isProxyFailure(response *http.Response) bool {
	isGatewayError := response.StatusCode == http.StatusBadGateway || response.StatusCode == http.StatusGatewayTimeout
	return isGatewayError && response.Header.Get("X-Kong-Admin-Latency") == ""
}

func mayBeApplied(cause error) error { return fmt.Errorf("%w\n  %w", ErrMayBeApplied, cause) }
