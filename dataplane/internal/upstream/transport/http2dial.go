package transport

import (
	"context"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
)

// pendingDial is a dial in progress, shared by the requests waiting for a connection. When done is
// closed, fault holds the dial error. It is nil if the dial succeeded or the request that started it
// was canceled.
type pendingDial struct {
	requests int // guarded by http2Client.mu
	done     chan struct{}
	fault    *Error
}

// wait returns nil if the request should look for a connection again.
func (d *pendingDial) wait(ctx context.Context, start time.Time, timeout time.Duration) *Error {
	var timedOut <-chan time.Time
	if timeout > 0 {
		timer := time.NewTimer(timeout - clock.Now().Sub(start))
		defer timer.Stop()
		timedOut = timer.C
	}
	select {
	case <-d.done:
		if d.fault != nil {
			fault := *d.fault
			return &fault
		}
	case <-ctx.Done():
	case <-timedOut:
		return &Error{Kind: ErrConnectTimeout, Err: h2.TimeoutError("timed out waiting for a connection")}
	}
	return nil
}

// dialShared opens the connection that d stands for. The request does not wait for its SETTINGS, since one
// stream is always allowed.
func (h *http2Client) dialShared(ctx context.Context, c *Call, d *pendingDial) (*http2Conn, *Error) {
	start := clock.Now()
	var cn *http2Conn
	socket, fault := h.e.dialFor(ctx, c.Timeouts.Connect, nil)
	if fault == nil {
		cn, fault = h.open(socket)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if fault != nil {
		if ctx.Err() == nil {
			shared := *fault // a copy, because each request modifies its error
			d.fault = &shared
		}
		h.endDialLocked(d)
		return nil, fault
	}

	cn.starting = true
	h.addLocked(cn)
	h.reserveLocked(cn, c) // before waiting requests take all streams
	go func() {            // other requests wait for the SETTINGS, even after this request has ended
		cn.awaitSettings(h.e.transport.context)
		h.mu.Lock()
		defer h.mu.Unlock()
		cn.starting = false
		h.handshake = min(clock.Now().Sub(start), maxHandshake)
		h.endDialLocked(d)
	}()
	return cn, nil
}

func (h *http2Client) endDialLocked(d *pendingDial) {
	h.dials--
	if h.pending == d {
		h.pending = nil
	}
	close(d.done)
}
