package transport

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/shared/dial"
)

const (
	// spreadConns is the number of connections that concurrent requests open before they share one. An address
	// may stand for several servers, and a connection reaches only one of them.
	spreadConns = 8
	// spreadSlack is added to twice the last handshake's duration to bound the dial of such a connection.
	spreadSlack = 100 * time.Millisecond
	// spreadPause is how long no such connection is dialed after one has failed.
	spreadPause = 5 * time.Second
	// batchRequests and batchTime bound a requestBatch.
	batchRequests = 32
	batchTime     = 2 * time.Millisecond
	// maxDrainingConns is the number of retired connections at which working ones are no longer retired. Each
	// long stream would otherwise end up with a connection of its own.
	maxDrainingConns = 32
	// settingsTimeout bounds the wait for the upstream's initial SETTINGS. After it, the default stream
	// limit is assumed.
	settingsTimeout = 5 * time.Second
	// minSilence is how long a request must have waited for its lack of a response to mean anything.
	minSilence = 20 * time.Millisecond
)

// http2Client sends requests over a pool of HTTP/2 connections.
type http2Client struct {
	e *Endpoint
	// spread is spreadConns, or 1 if the upstream authenticates the connection.
	spread int

	mu sync.Mutex
	// conns take new requests. Those in draining do only if no other can be opened, and close after their last one.
	conns, draining []*http2Conn
	// dials counts the connections that are being opened. Requests without any connection wait for pending.
	dials   int
	pending *pendingDial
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
	cn, _ = h.pickLocked(c)
	h.mu.Unlock()
	if cn != nil {
		return cn, true, nil
	}
	start := clock.Now()
	cn, reused, fault = h.waitForConn(c, start)
	c.DialTime = clock.Now().Sub(start)
	return cn, reused, fault
}

func (h *http2Client) waitForConn(c *Call, start time.Time) (cn *http2Conn, reused bool, fault *Error) {
	ctx, stop := c.dialContext()
	defer stop()
	for ctx.Err() == nil {
		h.mu.Lock()
		cn, spread := h.pickLocked(c)
		d := h.pending
		switch {
		case cn != nil:
			h.mu.Unlock()
			return cn, cn.opened.Before(start), nil
		case spread:
			h.dials++
			timeout := 2*h.handshake + spreadSlack
			h.mu.Unlock()
			if cn := h.dialExtra(ctx, c, timeout); cn != nil {
				return cn, false, nil
			}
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

// pickLocked reserves a stream. It returns nil if all connections are full, or with spread if the request
// should rather open another.
func (h *http2Client) pickLocked(c *Call) (cn *http2Conn, spread bool) {
	now := clock.Now()
	if b := &h.batch; b.left > 0 && now.Before(b.until) {
		b.left--
		reserved := h.reserveLocked(b.conn, c)
		if reserved {
			return b.conn, false
		}
	}
	cn, streams, open := leastLoaded(h.conns)
	if open == 0 {
		cn, streams, _ = leastLoaded(h.draining)
	}
	if cn == nil {
		return nil, false
	}
	mayGrow := open+h.dials < h.spread && !now.Before(h.spreadAfter)
	if mayGrow && streams > 0 {
		return nil, true
	}
	if !mayGrow {
		h.batch = requestBatch{conn: cn, left: batchRequests - 1, until: now.Add(batchTime)}
	}
	cn.picked = now
	reserved := h.reserveLocked(cn, c)
	if !reserved {
		return nil, false
	}
	return cn, false
}

// leastLoaded returns the connection with room that has the fewest streams, or nil. open also counts those that
// are full. Equal ones take turns, unless all are idle: the surplus can then expire.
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
	cn.requests++
	if cn.requests >= h.maxRequestsLocked() {
		h.retireIfLocked(func(other *http2Conn) bool { return other == cn })
	}
	return true
}

// maxRequestsLocked returns the number of requests after which a connection is retired.
func (h *http2Client) maxRequestsLocked() int {
	o := &h.e.transport.options
	switch {
	case len(h.draining)+h.dials >= maxDrainingConns:
		return math.MaxInt
	case o.PoolSize < 0:
		return 1
	case o.MaxRequests < 0:
		return math.MaxInt
	}
	return o.MaxRequests
}

// addLocked adds a connection, and reserves a stream before waiting requests take them all.
func (h *http2Client) addLocked(cn *http2Conn, c *Call) {
	h.dropClosedLocked()
	h.conns = append(h.conns, cn)
	h.reserveLocked(cn, c)
}

func (h *http2Client) dropClosedLocked() {
	h.conns = slices.DeleteFunc(h.conns, (*http2Conn).isClosed)
	h.draining = slices.DeleteFunc(h.draining, (*http2Conn).isClosed)
}

// retireIfLocked makes the matching connections close after their current requests.
func (h *http2Client) retireIfLocked(match func(*http2Conn) bool) {
	h.conns = slices.DeleteFunc(h.conns, func(cn *http2Conn) bool {
		if !match(cn) {
			return false
		}
		cn.Retire()
		h.batch.left = 0
		h.draining = append(h.draining, cn)
		return true
	})
}

// retireIfSilent retires a connection that has received nothing since a request began that then failed or
// was abandoned. Those that have been idle meanwhile are probably dead too.
func (h *http2Client) retireIfSilent(cn *http2Conn, began time.Time) {
	isPremature := clock.Now().Sub(began) < minSilence && !cn.isClosed()
	if isPremature || cn.ReceivedAfter(began) {
		return
	}
	lost := cn.isClosed() || dial.IsSilent(cn.socket.Conn)
	h.mu.Lock()
	defer h.mu.Unlock()
	if !lost && len(h.draining) >= maxDrainingConns {
		return // the server may only be slow
	}
	cn.lost = lost
	h.retireIfLocked(func(other *http2Conn) bool { return other == cn || other.isIdle() && !other.ReceivedAfter(began) })
}

func (h *http2Client) sweep(now time.Time) {
	o := &h.e.transport.options
	idle := 0
	h.mu.Lock()
	h.dropClosedLocked()
	h.retireIfLocked(func(cn *http2Conn) bool {
		if !cn.isIdle() {
			return false
		}
		idle++
		return idle > o.PoolSize
	})
	conns := slices.Concat(h.conns, h.draining)
	h.mu.Unlock()
	for _, cn := range conns {
		cn.Sweep(now, h2.Limits{Idle: o.IdleTimeout, Partial: time.Minute})
	}
}

// close gracefully closes all connections once their streams have ended.
func (h *http2Client) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.retireIfLocked(func(*http2Conn) bool { return true })
}
