package transport

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
)

const (
	// batchRequests and batchTime bound a requestBatch.
	batchRequests = 32
	batchTime     = 2 * time.Millisecond
	// settingsTimeout bounds the wait for the upstream's initial SETTINGS. After it, the default stream
	// limit is assumed.
	settingsTimeout = 5 * time.Second
	// maxHandshake bounds http2Client.handshake, because a dial may have lasted through an outage.
	maxHandshake = time.Second
)

// http2Client sends requests over a pool of HTTP/2 connections.
type http2Client struct {
	e *Endpoint
	// spread is spreadConns, or 1 if the upstream authenticates the connection.
	spread int
	// closed is set while the pool keeps no connections.
	closed *atomic.Bool

	mu sync.Mutex
	// conns are the connections that take new requests.
	// outgoing connections take requests until the dial in growing has replaced them.
	// draining connections take requests only if no other can be opened, and close after their last request.
	conns, outgoing, draining []*http2Conn
	// dials counts the connections that are being opened. Requests without any connection wait for pending.
	dials   int
	pending *pendingDial
	growing *growth
	// handshake is how long the last connection took until its SETTINGS.
	handshake   time.Duration
	spreadAfter time.Time
	batch       requestBatch
}

// requestBatch keeps requests that arrive together on one connection, where they share system calls.
type requestBatch struct {
	conn  *http2Conn
	left  int
	until time.Time
}

// getConn returns a connection with a stream reserved on it. reused is true if one was available
// without waiting.
func (h *http2Client) getConn(c *Call) (cn *http2Conn, reused bool, fault *Error) {
	h.mu.Lock()
	cn, own := h.pickLocked(c, true)
	h.mu.Unlock()
	if cn != nil {
		return cn, true, nil
	}
	start := clock.Now()
	cn, reused, fault = h.waitForConn(c, start, own)
	c.DialTime = clock.Now().Sub(start)
	return cn, reused, fault
}

func (h *http2Client) waitForConn(c *Call, start time.Time, own *growth) (cn *http2Conn, reused bool, fault *Error) {
	ctx, stop := c.dialContext()
	defer stop()

	mayAwaitOwn := true
	for mayAwaitGrowth := true; ctx.Err() == nil; {
		if own != nil {
			cn = h.awaitOwn(ctx, c, own)
			if cn != nil {
				return cn, false, nil
			}
			mayAwaitOwn = false
		}

		h.mu.Lock()
		cn, own = h.pickLocked(c, mayAwaitOwn)
		if cn == nil && own == nil {
			cn = h.pickDrainingLocked(c, mayAwaitGrowth)
		}

		d := h.pending
		g := h.growing
		switch {
		case cn != nil:
			h.mu.Unlock()
			return cn, cn.opened.Before(start), nil
		case own != nil:
			h.mu.Unlock()
		case g != nil && mayAwaitGrowth:
			h.mu.Unlock()
			g.wait(ctx, c.Timeouts.Connect)
			mayAwaitGrowth = false
		case d == nil || d.requests >= h.maxRequestsLocked():
			d = &pendingDial{requests: 1, done: make(chan struct{})}
			h.pending = d
			h.dials++
			h.mu.Unlock()
			cn, fault = h.dialShared(ctx, c, d)
			return cn, false, fault
		default:
			d.requests++
			h.mu.Unlock()
			if fault := d.wait(ctx, start, c.Timeouts.Connect); fault != nil {
				return nil, false, fault
			}
		}
	}
	return nil, false, &Error{Kind: ErrConnect, Err: ctx.Err()}
}

// pickLocked reserves a stream, or returns nil if no connection has room. If the stream would share its connection,
// the pool dials another in the background. With mayAwaitOwn and a nearby upstream, pickLocked then reserves nothing
// and returns that dial, for awaitOwn.
func (h *http2Client) pickLocked(c *Call, mayAwaitOwn bool) (*http2Conn, *growth) {
	now := clock.Now()
	if b := &h.batch; b.left > 0 && now.Before(b.until) {
		b.left--
		reserved := h.reserveLocked(b.conn, c)
		if reserved {
			return b.conn, nil
		}
	}

	cn, streams, open := leastLoaded(h.conns)
	if cn == nil {
		cn, streams, _ = leastLoaded(h.outgoing)
	}
	if cn == nil {
		return nil, nil
	}

	isNear := !cn.starting && h.handshake <= nearHandshake
	switch {
	case open >= h.spread || now.Before(h.spreadAfter):
		h.batch = requestBatch{conn: cn, left: batchRequests - 1, until: now.Add(batchTime)}
	case streams > 0 && isNear && mayAwaitOwn:
		if own := h.spreadLocked(open); own != nil {
			return nil, own
		}
	case streams > h.dials:
		h.spreadLocked(open)
	}

	cn.picked = now
	reserved := h.reserveLocked(cn, c)
	if !reserved {
		return nil, nil
	}
	return cn, nil
}

// pickDrainingLocked reserves a stream on a retired connection if no other is open, as when the server accepts no
// new connections. With mayAwaitGrowth, it returns nil if a new connection is being dialed.
func (h *http2Client) pickDrainingLocked(c *Call, mayAwaitGrowth bool) *http2Conn {
	_, _, open := leastLoaded(h.conns)
	cn, _, _ := leastLoaded(h.draining)
	if open > 0 || cn == nil {
		return nil
	}

	if mayAwaitGrowth {
		h.spreadLocked(open)
		if h.growing != nil {
			return nil
		}
	}

	reserved := h.reserveLocked(cn, c)
	if !reserved {
		return nil
	}
	return cn
}

// leastLoaded returns the connection with room that has the fewest streams, or nil. open counts the usable
// connections, including full ones. Equally loaded connections take turns. If all are idle, it returns the first, so
// that the others can expire.
func leastLoaded(conns []*http2Conn) (best *http2Conn, fewest, open int) {
	var first *http2Conn
	total := 0
	for _, cn := range conns {
		streams, available := cn.Load()
		isUnsettled := cn.starting && !cn.State().SettingsReceived
		if available < 0 || isUnsettled || cn.lost {
			continue
		}

		open++
		total += streams
		if available == 0 {
			continue
		}

		first = cmp.Or(first, cn)
		if best == nil || cmp.Or(streams-fewest, cn.picked.Compare(best.picked)) < 0 {
			best = cn
			fewest = streams
		}
	}

	if total == 0 {
		return first, 0, open
	}
	return best, fewest, open
}

func (h *http2Client) reserveLocked(cn *http2Conn, c *Call) bool {
	reserved := cn.Reserve()
	if !reserved {
		return false
	}
	if c.Timeouts.Write > cn.writeTimeout {
		cn.writeTimeout = c.Timeouts.Write
		cn.socket.acks.SetTimeout(cn.writeTimeout)
	}
	h.countRequestLocked(cn)
	return true
}

func (h *http2Client) addLocked(cn *http2Conn) {
	h.dropClosedLocked()
	h.conns = append(h.conns, cn)
	h.batch.left = 0
}

func (h *http2Client) dropClosedLocked() {
	h.conns = slices.DeleteFunc(h.conns, (*http2Conn).isClosed)
	h.draining = slices.DeleteFunc(h.draining, (*http2Conn).isClosed)
}
