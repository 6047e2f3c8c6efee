package forward

import (
	"context"
	"errors"
	"strings"
	"syscall"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// DescribeBodyFailure returns the cause of err, with which reading the upstream's response body failed.
func (u *Call) DescribeBodyFailure(err error) string {
	cause := RootCause(err)
	switch {
	case u.Deadlines.requestExpired():
		return errRequestTimeout.Error()
	case u.Deadlines.TryExpired():
		return errTryTimeout.Error()
	case cause == TimedOut:
		return TimedOut + " (read_timeout)"
	}
	return cause
}

// describeFault returns the reason for a failed upstream attempt, such as "connect: connection refused".
func describeFault(t *pdk.Arena, fault *transport.Error) string {
	step, cause := failedStepName(fault.Kind), RootCause(fault.Err)
	switch fault.Kind {
	case transport.ErrConnectTimeout:
		step = "connect"
	case transport.ErrWriteTimeout:
		step = "write"
	case transport.ErrReadTimeout:
		step = "read"
	case transport.ErrRequest:
		return "request: a header or the path has a control byte"
	default:
		return t.Concat(step, ": ", cause)
	}
	if cause == TimedOut { // by a field of the service; a route's timeouts name themselves
		return t.Concat(step, ": ", cause, " (", step, "_timeout)")
	}
	return t.Concat(step, ": ", cause)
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
