package transport

import (
	"context"
	"errors"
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
			shared := *fault // each request changes its own
			d.fault = &shared
		}
		h.endDialLocked(d)
		return nil, fault
	}
	cn.starting = true
	h.addLocked(cn, c)
	go func() { //nolint:contextcheck // other requests wait for this, also if this one ends
		ctx, cancel := context.WithTimeout(h.e.transport.context, settingsTimeout)
		defer cancel()
		cn.awaitSettings(ctx)
		h.mu.Lock()
		defer h.mu.Unlock()
		cn.starting = false
		h.handshake = clock.Now().Sub(start)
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

// dialExtra opens a connection for a request that could also share one. It returns nil unless that works
// promptly, as with a server that takes no more connections.
func (h *http2Client) dialExtra(ctx context.Context, c *Call, timeout time.Duration) *http2Conn {
	cn := h.tryOpen(ctx, timeout)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dials--
	if cn != nil {
		h.addLocked(cn, c)
	} else if !errors.Is(ctx.Err(), context.Canceled) {
		h.spreadAfter = clock.Now().Add(spreadPause)
	}
	return cn
}

func (h *http2Client) tryOpen(ctx context.Context, timeout time.Duration) *http2Conn {
	if node := h.e.transport.options.Limiter.Stats(); node.Open > node.Limit/2 {
		return nil // the rest is for requests that have no other connection
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	socket, fault := h.e.dial(ctx, 0, nil)
	if fault != nil {
		return nil
	}
	cn, fault := h.open(socket)
	if fault != nil {
		return nil
	}
	cn.awaitSettings(ctx)
	if _, available := cn.Load(); available <= 0 || !cn.State().SettingsReceived {
		cn.Close()
		return nil
	}
	return cn
}
