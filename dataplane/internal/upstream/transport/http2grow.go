package transport

import (
	"context"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
)

const (
	// spreadConns is the number of connections that concurrent requests spread over. An address may stand for
	// several servers, and a connection reaches only one of them.
	spreadConns = 8
	// spreadPause is how long the pool does not grow after a dial in the background has failed.
	spreadPause = 5 * time.Second
	// A dial in the background may take twice as long as the last handshake. It is overdue after a further
	// growthSlack, and fails after a further growthTimeout.
	growthSlack   = 100 * time.Millisecond
	growthTimeout = 5 * time.Second
	// If a handshake takes up to nearHandshake, a request waits up to maxSpreadWait for a connection of its own.
	// Long streams that begin together would otherwise all stay on one server.
	nearHandshake = 20 * time.Millisecond
	maxSpreadWait = 50 * time.Millisecond
)

// growth is a connection that is being opened in the background.
type growth struct {
	done    chan struct{}
	overdue time.Time
	conn    *http2Conn // set on success; guarded by http2Client.mu
}

// wait returns when the dial has ended or is overdue, or after a timeout other than 0.
func (g *growth) wait(ctx context.Context, timeout time.Duration) {
	left := time.Until(g.overdue)
	if timeout > 0 {
		left = min(left, timeout)
	}
	timer := time.NewTimer(left)
	defer timer.Stop()

	select {
	case <-g.done:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// awaitOwn reserves a stream on the connection that g opens. It returns nil if the connection is not ready promptly.
func (h *http2Client) awaitOwn(ctx context.Context, c *Call, g *growth) *http2Conn {
	g.wait(ctx, maxSpreadWait)

	h.mu.Lock()
	defer h.mu.Unlock()
	if g.conn == nil {
		if ctx.Err() == nil {
			h.spreadAfter = clock.Now().Add(spreadPause) // unless the dial succeeds after all
		}
		return nil
	}
	reserved := h.reserveLocked(g.conn, c)
	if !reserved {
		return nil
	}
	return g.conn
}

// spreadLocked opens another connection beside the open ones. It returns nil if there are enough.
func (h *http2Client) spreadLocked(open int) *growth {
	if open+h.dials >= h.spread || clock.Now().Before(h.spreadAfter) {
		return nil
	}
	if node := h.e.transport.options.Limiter.Stats(); node.Open > node.Limit/2 {
		h.spreadAfter = clock.Now().Add(spreadPause)
		return nil // keep the remaining slots for requests that have no connection at all
	}
	h.growLocked()
	return h.growing
}

// growLocked opens a connection in the background. Transport.Close cancels the dial.
func (h *http2Client) growLocked() {
	start := clock.Now()
	timeout := 2*h.handshake + growthTimeout
	g := &growth{done: make(chan struct{}), overdue: start.Add(2*h.handshake + growthSlack)}
	h.growing = g
	h.dials++

	go func() {
		defer close(g.done)
		var cn *http2Conn
		if socket, fault := h.e.dial(h.e.transport.context, timeout, nil); fault == nil {
			cn = h.openSettled(socket)
		}

		h.mu.Lock()
		defer h.mu.Unlock()
		if h.growing == g {
			h.growing = nil
		}
		g.conn = cn
		h.dials--
		if cn == nil {
			h.spreadAfter = clock.Now().Add(spreadPause)
			h.retireOutgoingLocked() // requests must dial for the health checks to learn of the failure
			return
		}
		h.spreadAfter = time.Time{}
		h.addSpareLocked(cn, start)
	}()
}

// adopt adds a connection whose dial began at start, for a request that has left.
func (h *http2Client) adopt(socket *conn, start time.Time) {
	cn := h.openSettled(socket)
	if cn == nil {
		return
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.addSpareLocked(cn, start)
}

// openSettled starts HTTP/2 and waits for the upstream's SETTINGS. It returns nil unless they allow a stream.
func (h *http2Client) openSettled(socket *conn) *http2Conn {
	cn, fault := h.open(socket)
	if fault != nil {
		return nil
	}

	cn.awaitSettings(h.e.transport.context)
	if _, available := cn.Load(); available <= 0 || !cn.State().SettingsReceived {
		cn.Close()
		return nil
	}
	return cn
}

// addSpareLocked adds a connection without a request, and opens the next while there are more streams than connections.
func (h *http2Client) addSpareLocked(cn *http2Conn, start time.Time) {
	h.handshake = min(clock.Now().Sub(start), maxHandshake)
	h.addLocked(cn)
	h.retireOutgoingLocked()
	if h.closed.Load() {
		h.retireIfLocked(anyConn)
		return
	}

	total := 0
	for _, other := range h.conns {
		streams, _ := other.Load()
		total += streams
	}
	if total > len(h.conns)+h.dials {
		h.spreadLocked(len(h.conns))
	}
}
