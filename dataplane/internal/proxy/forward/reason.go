package forward

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// DescribeBodyFailure returns the cause of err, with which reading the upstream's response body failed.
func (u *Call) DescribeBodyFailure(x *pdk.Exchange, err error) string {
	cause := RootCause(err)
	switch {
	case u.Deadlines.requestExpired():
		return u.Deadlines.requestError().Error()
	case u.Deadlines.TryExpired():
		return u.Deadlines.tryError().Error()
	case cause == TimedOut:
		return describeTimeout(&x.Text, "read", u.call.Timeouts.Read, x.Upstream.ReadTimeout)
	}
	return cause
}

// Unconnected reports whether the last attempt ended before it had a connection.
func (u *Call) Unconnected() bool { return u.lastError != nil && u.lastError.Unconnected }

// describeFault returns the reason for a failed upstream attempt, such as "connect: connection refused".
func (u *Call) describeFault(x *pdk.Exchange, fault *transport.Error) string {
	step := failedStepName(fault.Kind)
	cause := RootCause(fault.Err)
	var limit, override time.Duration
	switch fault.Kind {
	case transport.ErrConnectTimeout:
		step = "connect"
		limit = u.call.Timeouts.Connect
		override = x.Upstream.ConnectTimeout
	case transport.ErrWriteTimeout:
		step = "write"
		limit = u.call.Timeouts.Write
		override = x.Upstream.WriteTimeout
	case transport.ErrReadTimeout:
		step = "read"
		limit = u.call.Timeouts.Read
		override = x.Upstream.ReadTimeout
	case transport.ErrRequest:
		return "request: a header or the path has a control byte"
	default:
		return x.Text.Concat(step, ": ", cause)
	}

	if cause == TimedOut { // one of the service's timeouts; the error of a route's timeout already names its field
		cause = describeTimeout(&x.Text, step, limit, override)
	}
	if errors.Is(fault, transport.ErrHandshakeTimeout) {
		return x.Text.Concat(step, ": the TLS handshake ", cause)
	}
	return x.Text.Concat(step, ": ", cause)
}

// describeTimeout names the service's timeout for a step. override is 0 unless a plugin has set the limit.
func describeTimeout(t *pdk.Arena, step string, limit, override time.Duration) string {
	origin := ""
	if override > 0 {
		origin = ", set by a plugin"
	}
	return t.Concat(TimedOut, " after ", step, "_timeout (", limit.String(), origin, ")")
}

// TimedOut is the RootCause of an error that a deadline caused.
const TimedOut = "timed out"

// RootCause returns the text of a network error without the addresses and system call around it.
func RootCause(err error) string {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	text := err.Error()
	switch {
	case strings.HasSuffix(text, "i/o timeout"), errors.As(err, new(h2.TimeoutError)), errors.Is(err, context.DeadlineExceeded):
		return TimedOut
	case strings.HasSuffix(text, "EOF"):
		return "the connection was closed"
	}
	return strings.TrimPrefix(text, "tls: ")
}
