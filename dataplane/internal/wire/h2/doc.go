// Package h2 implements an HTTP/2 connection (RFC 9113) for both roles: package http2 uses it as a
// server, and package transport as a client. It handles framing, header compression, flow control,
// stream states and protocol violations. Requests and responses are only lists of fields to it.
//
// It uses only HPACK from golang.org/x/net. Proxying a small gRPC call through the standard library's
// server and client costs several times what nginx spends, and that server rejects some malformed
// requests differently than the protocol requires.
//
// One goroutine reads each connection. It handles all frames from a read before it wakes any stream, so
// that a stream's owner sees a small message all at once. Writers append frames under the connection's
// lock, and the first writer flushes everything appended so far in one write.
package h2

import (
	"errors"
	"fmt"
	"os"
)

// ErrCode is an HTTP/2 error code, sent in RST_STREAM and GOAWAY frames.
type ErrCode uint32

// Error codes of RFC 9113, section 7.
const (
	NoError          ErrCode = 0x0
	ProtocolError    ErrCode = 0x1
	InternalError    ErrCode = 0x2
	FlowControlError ErrCode = 0x3
	StreamClosed     ErrCode = 0x5
	FrameSizeError   ErrCode = 0x6
	RefusedStream    ErrCode = 0x7
	Cancel           ErrCode = 0x8
	CompressionError ErrCode = 0x9
	EnhanceYourCalm  ErrCode = 0xb
)

// ConnError is a protocol violation by the peer that ends the connection.
type ConnError struct {
	Code   ErrCode
	Reason string
}

func (e *ConnError) Error() string { return fmt.Sprintf("HTTP/2: %s (code %d)", e.Reason, e.Code) }

// ResetError is the error of a stream that the peer reset, or that we reset because the peer violated
// the protocol.
type ResetError struct{ Code ErrCode }

func (e *ResetError) Error() string { return fmt.Sprintf("peer reset the stream (code %d)", e.Code) }

var (
	// ErrClosed means that the connection has ended.
	ErrClosed = errors.New("connection is closed")
	// ErrUnsent means that the peer did not process the stream, so the request can be retried.
	ErrUnsent = errors.New("peer refused the stream")
	// ErrTimeout means that no data arrived in time.
	ErrTimeout error = TimeoutError("timed out reading from peer")
	// ErrBodyTimeout means that a client sent no more of its request body in time. The body may be read again.
	// It wraps os.ErrDeadlineExceeded, as a body timeout does in HTTP/1.
	ErrBodyTimeout = fmt.Errorf("timed out reading the request body: %w", os.ErrDeadlineExceeded)
	// ErrStalled means that the peer did not open its flow-control window in time.
	ErrStalled error = TimeoutError("timed out writing to peer")
	// ErrTooLarge means that the response headers exceed the limit.
	ErrTooLarge = errors.New("response headers are too large")
	// ErrMalformed means that the request body does not match its Content-Length.
	ErrMalformed = errors.New("body length does not match Content-Length")
	// ErrEnded means that this side has already ended the stream.
	ErrEnded = errors.New("stream has ended")
)

func protocolErrorf(format string, arguments ...any) *ConnError {
	return &ConnError{ProtocolError, fmt.Sprintf(format, arguments...)}
}

// TimeoutError is a wait on a connection or stream that timed out.
type TimeoutError string

func (e TimeoutError) Error() string { return string(e) }

// Timeout lets a plugin that reads a body recognize the error.
func (TimeoutError) Timeout() bool { return true }
