package http1

import (
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
)

// body is a request body. Until the exchange is released, one goroutine may read it while another
// writes the response, as happens with an HTTP/2 upstream. The fields that they share are atomic or
// guarded by mu.
type body struct {
	message.Body

	c *conn
	// remaining is the number of unread bytes: -1 if unknown, remainingAfterError after a read error.
	remaining atomic.Int64
	// chunkedRead counts the bytes read from a chunked body.
	chunkedRead atomic.Int64
	// closed is true once Close was called.
	// reading is true while a Read is in progress.
	closed, reading atomic.Bool

	mu sync.Mutex
	// needsContinue is set while the client waits for 100 Continue before it sends the body.
	needsContinue bool
}

// remainingAfterError is the value of body.remaining after a read error. It is too large to be
// discarded, so the connection is not reused.
const remainingAfterError = math.MaxInt64

// begin prepares the body for reading; see message.Body.Start.
func (b *body) begin(c *conn, buf []byte, buffered int, length int64, expectContinue bool) {
	b.Start(c, buf, 0, buffered, length, false, &c.x.Request.Trailer, 0)
	b.c = c
	// A client that has started to send the body does not need 100 Continue.
	b.needsContinue = expectContinue && buffered == 0
	b.remaining.Store(b.Remaining())
	b.chunkedRead.Store(0)
}

// setEmpty prepares the body for a request that has none.
func (b *body) setEmpty() {
	b.Start(nil, nil, 0, 0, 0, false, nil, 0)
	b.c = nil
	b.needsContinue = false
	b.remaining.Store(0)
}

// Read implements pdk.Body.
func (b *body) Read(p []byte) (int, error) {
	if err := b.sendContinue(); err != nil {
		return 0, err
	}
	b.reading.Store(true)
	defer b.reading.Store(false)
	n, err := b.Body.Read(p)
	if b.c.req.Length < 0 {
		b.chunkedRead.Add(int64(n))
	}
	if err != nil && err != io.EOF {
		b.remaining.Store(remainingAfterError)
	} else {
		b.remaining.Store(b.Remaining())
	}
	return n, err
}

// Whole returns the entire body if it was read together with the headers; see package transport.
func (b *body) Whole() ([]byte, bool) {
	p, ok := b.Body.Whole()
	if ok {
		b.remaining.Store(0)
	}
	return p, ok
}

// sendContinue sends 100 Continue if the client is waiting for it.
func (b *body) sendContinue() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.needsContinue {
		return nil
	}
	b.needsContinue = false
	nc := b.c.nc
	timeout := b.c.e.o.WriteTimeout
	// The goroutine that writes the response may have set a deadline of up to 9/8 of the timeout (see
	// rawio.Deadline). Do not shorten it.
	_ = nc.SetWriteDeadline(time.Now().Add(timeout + timeout/8))
	_, err := nc.Write([]byte("HTTP/1.1 100 Continue\r\n\r\n"))
	return err
}

// beginResponse is called when the response starts, after which 100 Continue is no longer sent. It
// reports whether the unread part of the body can be discarded to keep the connection alive. The unread
// part must be small. No Read may be in progress either, because a concurrent reader closes the body
// when the response ends.
func (b *body) beginResponse() bool {
	b.mu.Lock()
	neededContinue := b.needsContinue
	b.needsContinue = false
	b.mu.Unlock()
	left := b.remaining.Load()
	if neededContinue || left > maxDiscardBytes {
		return false
	}
	if left == 0 {
		return true
	}
	return !b.closed.Load() && !b.reading.Load()
}

// Close interrupts a blocked Read, after which the connection cannot be reused. It is safe to call
// concurrently with Read.
func (b *body) Close() error {
	b.closed.Store(true)
	return b.c.nc.SetReadDeadline(aLongTimeAgo)
}

// reset clears the body and its reference to the connection.
func (b *body) reset() {
	b.setEmpty()
	b.closed.Store(false)
}
