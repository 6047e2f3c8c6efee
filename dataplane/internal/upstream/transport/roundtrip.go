package transport

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// readBufferSize is the initial size of a round trip's read buffer, and the size that is kept for
	// reuse.
	readBufferSize = 8 << 10
	// maxInterim limits the number of 1xx responses before the final response.
	maxInterim = 16
	// minBodyBuffer is the minimum buffer space for reading a response body.
	minBodyBuffer = 1 << 10
)

var (
	errUnrequestedUpgrade   = errors.New("upstream switched protocols without an upgrade request")
	errTooManyInterim       = errors.New("too many interim responses")
	errClosedBeforeResponse = errors.New("upstream closed the connection before responding")
)

// roundTrip is an HTTP/1.1 request and its response on a connection. The exchange owns it, and the
// exchange's response strings point into its read buffer.
type roundTrip struct {
	e    *Endpoint
	pool *pool
	cn   *conn
	// client is watched until Release, so that a disconnect closes cn. It may be nil.
	client Client
	// stopCancel keeps the call's context from closing cn, and reports whether that was in time.
	stopCancel func() bool

	in      []byte
	inBuf   *[]byte // the borrowed buffer that in began as
	n       int     // bytes in the read buffer
	out     []byte
	bodyBuf []byte // for the response body, if the headers filled the read buffer
	resp    message.Response
	body    message.Body
	interim pdk.Header

	// inline holds the request body if it is in memory. Otherwise the body is read from stream.
	inline  []byte
	stream  pdk.Body
	x       *pdk.Exchange
	request *pdk.Request // source of the request trailers
	length  int64        // request body length in bytes; -1 if unknown
	limit   int64        // maximum request body size in bytes; 0 means no limit

	began        time.Time // when the request got its connection
	timeouts     Timeouts
	priorHeaders int  // number of response headers before this round trip
	complete     bool // the whole request was sent
	noResponse   bool // no response byte has arrived
	bodyConsumed bool // part of the request body was consumed
	detached     bool // see detachHeaders
	shortRead    bool // the last read of the response did not fill its buffer
	sent         bool
	early        earlyResponseWatcher
}

func newRoundTrip(maxHeaderBytes int) *roundTrip {
	t := new(roundTrip)
	t.resetReadBuffer(maxHeaderBytes)
	t.early.init(t)
	return t
}

// resetReadBuffer gives the read buffer its initial size.
func (t *roundTrip) resetReadBuffer(maxHeaderBytes int) {
	if t.inBuf == nil {
		t.inBuf = rawio.GetBuffer(readBufferSize)
	}
	t.in = (*t.inBuf)[:min(maxHeaderBytes, readBufferSize)]
}

// prepare serializes the request headers, and the body if it is small.
func (t *roundTrip) prepare(e *Endpoint, x *pdk.Exchange, c *Call) *Error {
	t.priorHeaders = x.Response.Header.Len()
	t.e = e
	t.timeouts = c.Timeouts
	t.limit = c.MaxBody
	t.inline, t.stream, t.length = requestBody(x)
	t.x = x
	t.request = &x.Request

	if hasTrailers(t.request) {
		if t.stream == nil { // trailers may also follow an empty body
			t.stream = &storedBody{memory: t.inline}
			t.inline = nil
		}
		if _, ok := t.stream.(*storedBody); ok {
			t.length = -1
		}
	}

	out, err := appendRequestHeaders(t.out[:0], x, c.Upgrade, &e.key, t.length)
	t.out = out
	if err != nil {
		return &Error{Kind: ErrRequest, Err: err}
	}

	if len(t.inline) <= maxInlineBody {
		t.out = append(t.out, t.inline...)
		t.inline = nil
	}
	return nil
}

// run sends the request and reads the response headers.
func (t *roundTrip) run(cn *conn, reused bool, x *pdk.Exchange, c *Call) *Error {
	t.cn = cn
	t.n = 0
	t.complete = false
	t.noResponse = true
	t.bodyConsumed = false
	t.sent = false

	now := x.UpstreamSent
	if now.IsZero() || !reused || c.DialTime > 0 || x.Request.Body != nil || x.Request.Buffered != nil {
		now = clock.Now() // dialing or reading the body may have taken a while
	}

	t.began = now
	var fault *Error
	if t.inline == nil && t.stream == nil && cn.raw != nil {
		fault = t.writeAndRead(now, reused)
	} else {
		fault = t.send(now, reused)
	}
	if fault != nil {
		return fault
	}

	if c.Client != nil && t.streamsHTTP1Body(x) {
		c.Client.Watch(cn)
	}
	return t.readResponse(x, c)
}

// streamsHTTP1Body reports whether the request body is streamed from an HTTP/1 client. Such a client
// may half-close after the body, which must not count as a disconnect until the whole body has been
// read.
func (t *roundTrip) streamsHTTP1Body(x *pdk.Exchange) bool {
	if t.stream == nil || x.Request.Proto >= 20 {
		return false
	}
	_, replayable := t.stream.(*storedBody)
	return !replayable
}

// requestBody returns the request body: as inline if it is in memory, and as stream otherwise. length
// is -1 if it is unknown.
func requestBody(x *pdk.Exchange) (inline []byte, stream pdk.Body, length int64) {
	r := &x.Request
	if r.Buffered != nil {
		return r.Buffered, nil, int64(len(r.Buffered))
	}
	if r.Body == nil {
		return nil, nil, 0
	}
	if s, ok := r.Body.(*storedBody); ok {
		if s.file == nil {
			return s.memory, nil, s.length()
		}
		return nil, s, s.length()
	}
	return nil, r.Body, r.ContentLength
}

// readResponse reads any interim responses and then the final response headers.
func (t *roundTrip) readResponse(x *pdk.Exchange, c *Call) *Error {
	seen := 0
	start := 0
	for interims := 0; ; {
		end, err := message.FindResponseHeaderEnd(t.in[start:t.n], seen)
		if err != nil {
			return t.badResponse(describeBadHead(err, t.in[start:t.n], 0))
		}
		if end == 0 {
			seen = t.n - start
			if t.n == len(t.in) {
				if !t.growReadBuffer(start) {
					return t.badResponse(headersTooLarge(len(t.in)))
				}
				start = 0
			}

			t.cn.armReadDeadline(clock.Now(), t.timeouts.headerTimeout())
			n, err := t.cn.readWithGrace(t.in[t.n:])
			t.n += n
			if n > 0 {
				t.noResponse = false
			} else if err != nil {
				return t.readError(err)
			}
			continue
		}

		head := t.in[start : start+end]
		start += end
		seen = 0
		if len(head) > 12 && head[9] == '1' {
			interims++
			if interims > maxInterim {
				return t.badResponse(errTooManyInterim)
			}
			done, fault := t.handleInterim(x, c, head, start)
			if done || fault != nil {
				return fault
			}
			continue
		}

		maxLine := max(t.e.transport.options.MaxLine, c.MaxLine)
		if err := t.resp.Parse(head, &x.Response.Header, x.Upstream.Method == "HEAD", maxLine); err != nil {
			return t.badResponse(describeBadHead(err, head, maxLine))
		}

		if t.resp.Status == 400 || t.resp.Status == 403 {
			c.ErrorPage = findErrorPage(t.in[start:t.n])
		}
		if t.resp.Status >= 400 && t.e.key.Proxy.readsRequests() {
			if fault := t.proxyError(&x.Response.Header); fault != nil {
				return fault
			}
		}
		if t.resp.Length < 0 && t.resp.Status == 200 && IsEventStream(&x.Response.Header) {
			t.detachHeaders(&x.Response.Header, head, maxLine)
		}

		t.setResponse(x, start)
		return nil
	}
}

// growReadBuffer makes space for the rest of the response headers, which begin at offset start. It
// moves them to the front of the buffer or enlarges the buffer, and returns false at the size limit.
func (t *roundTrip) growReadBuffer(start int) bool {
	if start == 0 {
		if len(t.in) >= t.e.transport.options.MaxHeaderBytes {
			return false
		}
		larger := make([]byte, min(4*len(t.in), t.e.transport.options.MaxHeaderBytes))
		copy(larger, t.in)
		t.in = larger
		return true
	}
	t.n = copy(t.in, t.in[start:t.n])
	return true
}

// handleInterim handles a 1xx response. done is true for 101, which is the last response.
func (t *roundTrip) handleInterim(x *pdk.Exchange, c *Call, head []byte, start int) (done bool, fault *Error) {
	t.interim.Reset()
	status := int(head[10]-'0')*10 + int(head[11]-'0') + 100
	into := &t.interim
	if status == 101 {
		into = &x.Response.Header
	}

	if err := t.resp.Parse(head, into, false, t.e.transport.options.MaxLine); err != nil {
		return false, t.badResponse(err)
	}

	switch {
	case status == 101:
		requested := c.Upgrade && t.resp.Upgrade != "" && x.Request.Header.HasToken("Upgrade", t.resp.Upgrade)
		if !requested {
			return false, t.badResponse(errUnrequestedUpgrade)
		}
		r := &x.Response
		r.Status = 101
		r.UpstreamStatus = 101
		r.Reason = t.resp.Reason
		r.ContentLength = 0
		r.Body = nil
		r.Buffered = nil
		c.Upgraded = &Upgraded{Conn: t.cn.Conn, slot: t.cn.slot, hangups: &t.e.transport.hangups, buffered: append([]byte(nil), t.in[start:t.n]...)}
		x.OnRelease(c.Upgraded)
		t.cn = nil // the caller owns the connection now
		return true, nil
	case status != 100 && c.Informational != nil:
		// The error is ignored, because sending the final response also detects a client disconnect.
		_ = c.Informational.Informational(status, &t.interim)
	}

	return false, nil
}

// setResponse fills in x.Response from the final headers; start is the offset of the body. It must not
// be inlined: profile-guided optimization would merge its stack frame with the parser's, which doubles
// the goroutine stack of each connection.
//
//go:noinline
func (t *roundTrip) setResponse(x *pdk.Exchange, start int) {
	t.inline = nil // a long response must not keep the request body alive
	r := &x.Response
	r.UpstreamStatus = t.resp.Status
	r.Status = t.resp.Status
	r.Reason = t.resp.Reason
	r.ContentLength = t.resp.Length
	r.Body = nil
	r.Buffered = nil
	rest := t.in[start:]
	have := t.n - start
	if len(rest) < minBodyBuffer && int64(have) != t.resp.Length {
		if t.bodyBuf == nil {
			t.bodyBuf = make([]byte, 4*minBodyBuffer)
		}
		have = copy(t.bodyBuf, rest[:have])
		rest = t.bodyBuf
	}

	t.body.Start(t, rest, 0, have, t.resp.Length, t.resp.UntilClose, &r.Trailer, 0)
	t.body.AllowChunkPadding()
	t.shortRead = t.n < len(t.in)

	if t.resp.Length != 0 {
		r.Body = &t.body
		x.UpstreamLength().Store(int64(have))
	} else if t.resp.DeclaredLength > 0 {
		r.ContentLength = t.resp.DeclaredLength
	}
}

// Read reads more of the response's body.
func (t *roundTrip) Read(p []byte) (int, error) {
	t.cn.armReadDeadline(clock.Now(), t.timeouts.Read)
	n, err := t.cn.readWithGrace(p)
	t.recordRead(n, len(p))
	return n, err
}

// ReadAvailable is like Read, but returns 0, nil instead of waiting.
func (t *roundTrip) ReadAvailable(p []byte) (int, error) {
	if t.shortRead && t.cn.raw != nil {
		return 0, nil // a short read means an empty socket, except with TLS, which returns one record at a time
	}

	n, err := t.cn.readAvailable(p)
	t.recordRead(n, len(p))
	return n, err
}

func (t *roundTrip) recordRead(n, size int) {
	t.shortRead = n < size
	t.x.UpstreamLength().Add(int64(n))
}

// Release implements pdk.Releaser.
func (t *roundTrip) Release() {
	t.releaseConn()
	t.free()
}

// releaseConn implements responseSource. It pools the connection if both messages are complete and no
// extra data arrived, and closes it otherwise.
func (t *roundTrip) releaseConn() {
	cn := t.cn
	if cn == nil {
		return
	}
	t.cn = nil
	canceled := t.stopCancel != nil && !t.stopCancel()
	connected := t.client == nil || t.client.Watch(nil)
	if connected && !canceled && t.endedCleanly() {
		cn.idleSince = clock.Now()
		t.pool.putConn(cn)
	} else {
		cn.close()
	}
}

func (t *roundTrip) endedCleanly() bool {
	return t.complete && t.keepsAlive() && t.body.Done() && t.body.Buffered() == 0
}

// setTrailer implements responseSource.
func (t *roundTrip) setTrailer(to *pdk.Header) { t.body.SetTrailer(to) }

// abort implements responseSource.
func (t *roundTrip) abort() { t.cn.close() }

// abandon closes the connection and removes the response headers that this round trip added.
func (t *roundTrip) abandon(x *pdk.Exchange) {
	if t.cn != nil {
		t.cn.close()
		t.cn = nil
	}
	truncateHeader(&x.Response.Header, t.priorHeaders)
}

// maybeStale reports whether an error on a reused connection may just mean that the upstream had closed
// it while idle.
func (t *roundTrip) maybeStale(err *Error) bool {
	broken := err.Kind == ErrRead || err.Kind == ErrWrite
	return broken && t.noResponse && !err.BodyConsumed
}

// maybeSilent reports whether an error may mean that the network drops the connection's packets.
func (t *roundTrip) maybeSilent(cn *conn, err *Error, c *Call) bool {
	expired := c.Context != nil && errors.Is(c.Context.Err(), context.DeadlineExceeded)
	late := err.Kind == ErrReadTimeout || err.Kind == ErrWriteTimeout || expired
	return t.noResponse && (late || cn.leftSilent.Load())
}

// free returns t to its pool.
func (t *roundTrip) free() {
	e := t.e
	t.e = nil
	t.x = nil
	t.cn = nil
	t.client = nil
	t.inline = nil
	t.stream = nil
	t.request = nil
	t.body = message.Body{}
	t.resp = message.Response{}
	t.pool = nil
	t.stopCancel = nil
	t.interim.Reset()
	if cap(t.out) > 4*maxInlineBody {
		t.out = nil
	}

	t.detached = false
	if len(t.in) != readBufferSize {
		t.resetReadBuffer(e.transport.options.MaxHeaderBytes)
	}
	e.transport.roundTripPool.Put(t)
}

func isTimeout(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) }

func (t *roundTrip) badResponse(err error) *Error {
	return &Error{Kind: ErrBadResponse, Sent: true, BodyConsumed: t.bodyConsumed, Err: err}
}

func (t *roundTrip) readError(err error) *Error {
	kind := ErrRead
	if isTimeout(err) {
		kind = ErrReadTimeout
	}
	if errors.Is(err, io.EOF) {
		err = errClosedBeforeResponse
	}
	return &Error{Kind: kind, Sent: t.sent, BodyConsumed: t.bodyConsumed, Uploading: !t.complete, Err: err}
}

func (t *roundTrip) writeError(err error) *Error {
	kind := ErrWrite
	if isTimeout(err) {
		kind = ErrWriteTimeout
	}
	return &Error{Kind: kind, Sent: t.sent, BodyConsumed: t.bodyConsumed, Uploading: !t.complete, Err: err}
}
