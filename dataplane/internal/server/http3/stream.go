package http3

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/qpack"
	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"github.com/quic-go/quic-go/quicvarint"
	"golang.org/x/net/http2/hpack"

	"github.com/sluice-gateway/sluice/dataplane/internal/server/http2"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
)

// stream adapts a QUIC request stream to http2.Stream. One goroutine may read while another writes.
type stream struct {
	c         *conn
	str       *quic.Stream
	websocket bool // the request opens a WebSocket

	// The reading goroutine owns these fields.
	frames        frameReader
	tooLarge      bool  // the headers exceed the size limit
	malformed     bool  // the headers are not a valid request
	uselessFrames int   // unknown and empty frames received
	bodyRemaining int64 // bytes of Content-Length that no DATA frame has announced yet; -1 without Content-Length
	trailer       []hpack.HeaderField
	gotTrailers   bool // no further frames are allowed
	window        windowCharge
	budgetErr     error // set if the memory budget refused the window

	mu            sync.Mutex
	stopWatch     func() bool // unregisters the current watcher
	readClosed    bool
	bodyDone      bool   // the whole request body was read
	headersQueued bool   // the final headers were appended to out
	headersSent   bool   // the final headers were written
	writeClosed   bool   // the response is complete or was reset
	out           []byte // buffered frames
	writing       bool   // a write is in progress with mu released
}

var _ http2.Stream = (*stream)(nil)

// maxBufferedBytes is how many bytes are buffered before a write, so that a short response needs only one.
const maxBufferedBytes = 4 << 10

var (
	errUnexpectedFrame = errors.New("unexpected frame")
	errMalformed       = errors.New("malformed request")
	errLengthMismatch  = errors.New("request body length does not match Content-Length")
)

func newStream(c *conn, str *quic.Stream) *stream {
	return &stream{c: c, str: str, frames: frameReader{r: str}}
}

// deadlineAfter returns the deadline for a timeout that starts now, or the zero time if timeout is 0.
func deadlineAfter(timeout time.Duration) time.Time {
	if timeout <= 0 {
		return time.Time{}
	}
	return time.Now().Add(timeout)
}

// maxUselessFrames is how many empty or unknown frames a request may have before they count toward the
// connection's flood limit. Some clients end a body with an empty DATA frame, or send a reserved frame
// type (greasing).
const maxUselessFrames = 4

// nextFrame returns the type of the next DATA or HEADERS frame, skipping unknown frames.
func (s *stream) nextFrame() (uint64, error) {
	for {
		kind, err := s.frames.Next()
		if err != nil {
			return kind, err
		}

		isEmptyData := kind == frameData && s.frames.remaining == 0
		if !isKnownFrame(kind) || isEmptyData {
			s.uselessFrames++
			if s.uselessFrames > maxUselessFrames {
				s.c.recordWastedWork()
			}
		}
		switch {
		case kind == frameData && !s.gotTrailers:
			return kind, nil
		case kind == frameHeaders && !s.gotTrailers && !s.websocket:
			return kind, nil
		case isKnownFrame(kind):
			s.c.closeWithError(http3.ErrCodeFrameUnexpected)
			return 0, errUnexpectedFrame
		}
	}
}

// readFields reads and decodes a header or trailer section.
func (s *stream) readFields(trailers bool) (h h2.HeaderSection, err error) {
	maxSize := s.c.s.o.Engine.MaxHeaderListSize()
	truncated := s.frames.remaining > uint64(maxSize)

	block, err := io.ReadAll(io.LimitReader(&s.frames, int64(maxSize)))
	if err != nil {
		return h, err
	}

	h, err = decodeFields(block, maxSize, trailers, truncated)
	switch {
	case h.Malformed != "" && !trailers:
		s.malformed = true // the client gets an error response instead of a reset (RFC 9114, 4.1.2)
	case h.Malformed != "":
		s.reset(http3.ErrCodeMessageError)
		return h, errMalformed
	case err != nil && !truncated: // a truncated block is expected to fail at its end
		s.reset(http3.ErrCodeQPACKDecompressionFailed)
		return h, err
	}
	return h, nil
}

// decodeFields decodes a QPACK field section. truncated means that block is only its beginning.
func decodeFields(block []byte, maxSize int, trailers, truncated bool) (h2.HeaderSection, error) {
	next := qpack.NewDecoder().Decode(block)
	decodeErr := error(nil)
	h := h2.ReadHeaderSection(maxSize, trailers, truncated, func() (hpack.HeaderField, bool) {
		f, err := next()
		if err != nil && err != io.EOF { //nolint:errorlint // the error is never wrapped
			decodeErr = err
		}
		if !f.IsPseudo() {
			f.Value = strings.Trim(f.Value, " \t") // HTTP/1.1 upstreams strip this whitespace, so plugins must not see it
		}
		return hpack.HeaderField{Name: f.Name, Value: f.Value}, err == nil
	})
	return h, decodeErr
}

// ReadHeaders implements http2.Stream.
func (s *stream) ReadHeaders(timeout time.Duration) (fields []hpack.HeaderField, ended bool, err error) {
	_ = s.str.SetReadDeadline(deadlineAfter(timeout))
	kind, err := s.nextFrame()
	if err != nil {
		return nil, false, err
	}
	if kind != frameHeaders {
		s.c.closeWithError(http3.ErrCodeFrameUnexpected)
		return nil, false, errUnexpectedFrame
	}
	h, err := s.readFields(false)
	if err != nil {
		return nil, false, err
	}

	method := ""
	priority := ""
	hasPriority := false
	hasExpect := false
	for i := range h.Fields {
		switch f := &h.Fields[i]; f.Name {
		case ":method":
			method = f.Value
		case ":protocol":
			s.websocket = true
		case "priority":
			priority = f.Value
			hasPriority = true
		case "expect":
			hasExpect = true
		}
	}
	s.c.setPriority(s.str, priority, hasPriority)
	s.tooLarge = h.TooLarge
	s.bodyRemaining = h.Length
	s.window.length = h.Length

	defer func() {
		if err == nil && !ended {
			s.budgetErr = s.chargeWindow(0)
		}
	}()

	switch {
	case s.malformed:
		return h.Fields, true, nil
	case s.tooLarge, s.websocket, s.bodyRemaining > 0, hasExpect && !s.finReceived(): // with Expect, the client waits for 100 Continue
		return h.Fields, false, nil
	case s.bodyRemaining == 0:
		return h.Fields, true, nil
	}

	// The end of the stream arrives separately from the headers. Wait for it if the method rarely has a
	// body, or if the stream's final size is already known.
	switch method {
	case "GET", "HEAD", "OPTIONS", "DELETE", "TRACE":
	default:
		if !s.finReceived() {
			return h.Fields, false, nil
		}
	}

	_, err = s.readBody(nil)
	ended = err == io.EOF //nolint:errorlint // the error is never wrapped
	if ended || err == nil {
		return h.Fields, ended && s.trailer == nil, nil
	}
	return nil, false, err
}

// finReceived reports whether the stream's FIN has arrived.
func (s *stream) finReceived() bool {
	var known atomic.Bool
	s.str.SetReceiveFinalSizeCallback(func(int64) { known.Store(true) })
	s.str.SetReceiveFinalSizeCallback(nil)
	return known.Load()
}

// TooLarge implements http2.Stream.
func (s *stream) TooLarge() bool { return s.tooLarge }

// Malformed implements http2.Stream.
func (s *stream) Malformed() bool { return s.malformed }

// readBody reads the request body. With an empty p, it only checks whether more data follows.
func (s *stream) readBody(p []byte) (int, error) {
	for s.frames.remaining == 0 {
		kind, err := s.nextFrame()
		switch {
		case err == io.EOF && s.bodyRemaining > 0: //nolint:errorlint // the error is never wrapped
			return 0, errLengthMismatch
		case err != nil:
			return 0, err
		case kind == frameHeaders:
			h, err := s.readFields(true)
			if err != nil {
				return 0, err
			}
			s.trailer = h.Fields
			s.gotTrailers = true
		case s.bodyRemaining < 0:
		case s.frames.remaining > uint64(s.bodyRemaining):
			return 0, errLengthMismatch
		default:
			s.bodyRemaining -= int64(s.frames.remaining)
		}
	}

	return s.frames.Read(p)
}

// Read implements http2.Stream.
func (s *stream) Read(p []byte, timeout time.Duration) (int, error) {
	if s.budgetErr != nil {
		return 0, s.budgetErr
	}

	s.mu.Lock()
	if s.readClosed {
		s.mu.Unlock()
		return 0, h2.ErrEnded
	}

	_ = s.str.SetReadDeadline(deadlineAfter(timeout)) // under the lock, because CloseRead also sets the deadline
	s.mu.Unlock()

	n, err := s.readBody(p)
	if err == nil || n > 0 {
		s.budgetErr = s.chargeWindow(n)
		return n, nil // if there was also an error, the next Read repeats it
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case err == io.EOF: //nolint:errorlint // the error is never wrapped
		s.bodyDone = true
	case s.readClosed:
		err = h2.ErrEnded
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = h2.ErrTimeout
	}
	return 0, err
}

// Ready implements http2.Stream. quic-go does not expose buffered data, so it is true only at the end
// of the body.
func (s *stream) Ready() bool { return s.Came() }

// Came implements http2.Stream.
func (s *stream) Came() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bodyDone
}

// Whole implements http2.Stream. It always returns false, because quic-go does not expose buffered
// data.
func (s *stream) Whole() ([]byte, bool) { return nil, false }

// Trailer implements http2.Stream.
func (s *stream) Trailer() []hpack.HeaderField { return s.trailer }

// CloseRead implements http2.Stream.
func (s *stream) CloseRead() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readClosed = true
	_ = s.str.SetReadDeadline(time.Unix(1, 0))
}

// appendHeadersLocked buffers a HEADERS frame with final headers, 1xx headers or trailers.
func (s *stream) appendHeadersLocked(fields h2.Fields) {
	var block bytes.Buffer
	encoder := qpack.NewEncoder(&block)
	fields(func(name, value string, _ bool) {
		if s.websocket && name == "content-length" {
			return // not allowed in a response to CONNECT
		}
		_ = encoder.WriteField(qpack.HeaderField{Name: name, Value: value}) // writes to a bytes.Buffer cannot fail
	})
	s.out = quicvarint.Append(append(s.out, frameHeaders), uint64(block.Len()))
	s.out = append(s.out, block.Bytes()...)
}

// WriteInterim implements http2.Stream.
func (s *stream) WriteInterim(fields h2.Fields) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.headersQueued || s.writeClosed {
		return h2.ErrEnded
	}
	s.appendHeadersLocked(fields)
	// Keep the lock while writing, because another goroutine may send the final headers.
	_ = s.str.SetWriteDeadline(deadlineAfter(s.c.s.o.HeaderTimeout))
	_, err := s.str.Write(s.out)
	s.out = s.out[:0]
	return s.writeErrorLocked(err)
}

// WriteHeaders implements http2.Stream.
func (s *stream) WriteHeaders(fields h2.Fields, end bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writeClosed {
		return h2.ErrEnded
	}
	if !s.headersQueued || !s.websocket { // a response to CONNECT has no trailers
		s.appendHeadersLocked(fields)
	}
	s.headersQueued = true
	if end {
		return s.closeWriteLocked(s.c.s.o.HeaderTimeout)
	}
	return nil
}

// Write implements http2.Stream.
func (s *stream) Write(p []byte, end bool, timeout time.Duration) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.writeClosed {
		return 0, h2.ErrEnded
	}

	n = len(p)
	if n > 0 {
		s.out = quicvarint.Append(append(s.out, frameData), uint64(n))
		if len(s.out)+n > maxBufferedBytes {
			n, err = s.sendLocked(p, timeout)
		} else {
			s.out = append(s.out, p...)
		}
	}
	if end && err == nil {
		err = s.closeWriteLocked(timeout)
	}
	return n, err
}

// maxWriteSize is how many bytes a client must accept within one write timeout. The timeout restarts
// after each such write, so it does not limit the whole response.
const maxWriteSize = 32 << 10

// sendLocked writes the buffered frames and then p, and returns how much of p was written. It releases
// the lock while writing.
func (s *stream) sendLocked(p []byte, timeout time.Duration) (n int, err error) {
	buffered := s.out
	str := s.str
	s.out = nil
	s.writing = true
	_ = s.str.SetWriteDeadline(deadlineAfter(timeout))
	s.mu.Unlock()

	_, err = str.Write(buffered)
	for err == nil && n < len(p) {
		_ = str.SetWriteDeadline(deadlineAfter(timeout))
		var written int
		written, err = str.Write(p[n:min(len(p), n+maxWriteSize)])
		n += written
	}

	s.mu.Lock()
	s.headersSent = s.headersSent || err == nil || n > 0
	s.out = buffered[:0]
	s.writing = false
	return n, s.writeErrorLocked(err)
}

// writeErrorLocked resets the stream after a failed write, which may have left a partial frame.
func (s *stream) writeErrorLocked(err error) error {
	if err == nil {
		return nil
	}
	s.resetLocked(http3.ErrCodeInternalError)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return h2.ErrStalled
	}
	return err
}

// closeWriteLocked flushes the buffered frames and closes the send side.
func (s *stream) closeWriteLocked(timeout time.Duration) error {
	if s.writing { // closing a tunnel must not wait for a blocked write
		s.resetLocked(http3.ErrCodeInternalError)
		return nil
	}
	if len(s.out) > 0 {
		if _, err := s.sendLocked(nil, timeout); err != nil {
			return err
		}
	}
	s.writeClosed = true
	s.unwatchLocked()
	_ = s.str.Close()
	return nil
}

// unwatchLocked removes the disconnect watcher. Call it before closing the send side, because quic-go
// then cancels the stream's context, which would look like a client disconnect.
func (s *stream) unwatchLocked() {
	if s.stopWatch != nil && s.stopWatch() {
		s.stopWatch = nil
	}
}

// Flush implements http2.Stream.
func (s *stream) Flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.out) > 0 && !s.writeClosed {
		_, _ = s.sendLocked(nil, s.c.s.o.HeaderTimeout) // the next Write reports the failure
	}
}

// Reset implements http2.Stream.
func (s *stream) Reset(h2.ErrCode) { s.reset(http3.ErrCodeInternalError) }

func (s *stream) reset(code http3.ErrCode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resetLocked(code)
}

// resetLocked resets the stream unless the response is complete, so that the client cannot mistake a
// partial response for a whole one.
func (s *stream) resetLocked(code http3.ErrCode) {
	if s.writeClosed {
		return
	}
	s.writeClosed = true
	s.out = nil
	s.unwatchLocked()
	s.str.CancelWrite(quic.StreamErrorCode(code))
}

// Watch implements http2.Stream.
func (s *stream) Watch(w h2.Watcher) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	notified := s.stopWatch != nil && !s.stopWatch()
	s.stopWatch = nil
	if notified || (!s.writeClosed && s.str.Context().Err() != nil) {
		if w != nil {
			go w.Gone()
		}
		return false
	}
	if w != nil && !s.writeClosed {
		s.stopWatch = context.AfterFunc(s.str.Context(), w.Gone)
	}
	return true
}

// Close implements http2.Stream.
func (s *stream) Close() {
	defer s.releaseWindow()
	s.Watch(nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resetLocked(http3.ErrCodeInternalError)
	code := http3.ErrCodeNoError
	if s.malformed {
		code = http3.ErrCodeMessageError
	}
	s.str.CancelRead(quic.StreamErrorCode(code))
	if !s.headersSent || s.malformed {
		s.c.recordWastedWork()
	}
}
