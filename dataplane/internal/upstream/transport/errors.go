package transport

import (
	"errors"
	"syscall"

	"github.com/sluice-gateway/sluice/shared/dial"
)

// ErrorKind identifies the step at which a round trip failed.
type ErrorKind uint8

// Steps at which a round trip fails.
const (
	ErrConnect ErrorKind = iota + 1
	ErrConnectTimeout
	ErrTLS
	ErrWrite
	ErrWriteTimeout
	ErrRead        // closed or reset before the response headers
	ErrReadTimeout // timed out waiting for the response headers
	ErrBadResponse // malformed response headers
	ErrRequestBody // the client's body could not be read
	ErrBodyTooLarge
	ErrBodyStorage // the client's body could not be written to a temporary file
	ErrRequest     // invalid request: a control byte in a header name, value or target
	ErrClient      // the client disconnected
	ErrShortage    // the node ran out of a resource, see dial.IsShortage
	ErrDeadline    // a time limit of the caller passed, which need not be the target's fault
	ErrProxy       // the forward proxy refused the request, which is not the target's fault
)

// Error is a failed round trip. No byte of a response has reached the client.
type Error struct {
	Kind ErrorKind
	// Sent is true when a part of the request may have reached the upstream.
	Sent bool
	// BodyConsumed is true if part of the request body was read and cannot be sent again.
	BodyConsumed bool
	// Uploading is true if an HTTP/1 connection broke before the whole request was written.
	Uploading bool
	// Unconfirmed is true if the upstream has not yet sent anything in the endpoint's protocol.
	Unconfirmed bool
	// Unconnected is true if the round trip got no connection.
	Unconnected bool
	Err         error

	dial *backgroundDial // the dial that the round trip abandoned, or nil
}

func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Causes of an Error that mean that the upstream speaks another protocol than the endpoint.
var (
	ErrNotHTTP2    = errors.New("upstream does not support HTTP/2")
	ErrSpeaksHTTP2 = errors.New("upstream responded in HTTP/2")
	ErrSpeaksTLS   = errors.New("upstream responded in TLS")
)

// ErrHandshakeTimeout is among the causes of an ErrConnectTimeout if the upstream had accepted the connection.
var ErrHandshakeTimeout = errors.New("the TLS handshake timed out")

var errClientDisconnected = errors.New("client disconnected")

// asClientClosed reclassifies e as a client disconnect.
func (e *Error) asClientClosed() *Error {
	e.Kind = ErrClient
	e.Err = errClientDisconnected
	return e
}

// withoutConnection completes the error of a call that got no connection.
func (e *Error) withoutConnection(c *Call) *Error {
	e.Unconnected = true
	if c.ClientGone() {
		return e.asClientClosed()
	}
	return e
}

var errUnacknowledged = errors.New("the upstream acknowledged no data within write_timeout")

// markUnacknowledged reclassifies e as a write timeout if acks has ended the connection.
func (e *Error) markUnacknowledged(acks *dial.AckWatch) {
	broken := e.Kind == ErrRead || e.Kind == ErrWrite
	// In place of the timeout, the kernel reports the last ICMP error.
	expired := errors.Is(e, syscall.ETIMEDOUT) || errors.Is(e, syscall.EHOSTUNREACH) || errors.Is(e, syscall.ENETUNREACH)
	if broken && expired && acks.IsOverdue() {
		e.Kind = ErrWriteTimeout
		e.Err = errUnacknowledged
	}
}
