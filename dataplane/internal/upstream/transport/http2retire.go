package transport

import (
	"math"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/shared/dial"
)

const (
	// maxDrainingConns is the number of retired connections at which working ones are no longer retired. Each
	// long stream would otherwise end up with a connection of its own.
	maxDrainingConns = 32
	// minSilence is how long a request must have waited for its lack of a response to mean anything.
	minSilence = 20 * time.Millisecond
	// longSilence is a multiple of the handshake time. After a longer silence, a connection is retired at once, and
	// requests wait for its replacement.
	longSilence = 10
)

func anyConn(*http2Conn) bool { return true }

// countRequestLocked replaces a connection that has had its number of requests.
func (h *http2Client) countRequestLocked(cn *http2Conn) {
	cn.requests++
	limit := h.maxRequestsLocked()
	if cn.requests < limit {
		return
	}

	isUsedUp := func(other *http2Conn) bool { return other == cn }
	if limit == 1 { // the settings forbid reuse
		h.retireIfLocked(isUsedUp)
		return
	}
	h.replaceIfLocked(isUsedUp)
}

// replaceIfLocked retires the matching connections as soon as another can take their requests.
func (h *http2Client) replaceIfLocked(match func(*http2Conn) bool) {
	replaced := h.removeLocked(&h.conns, match)
	if len(replaced) == 0 {
		return
	}
	h.outgoing = append(h.outgoing, replaced...)

	if other, _, _ := leastLoaded(h.conns); other != nil {
		h.retireOutgoingLocked()
	} else if h.growing == nil {
		h.growLocked()
	}
}

func (h *http2Client) retireOutgoingLocked() {
	removed := h.removeLocked(&h.outgoing, anyConn)
	h.drainLocked(removed)
}

// retireIfLocked makes the matching connections close after their current requests.
func (h *http2Client) retireIfLocked(match func(*http2Conn) bool) {
	removed := h.removeLocked(&h.conns, match)
	h.drainLocked(removed)
	removed = h.removeLocked(&h.outgoing, match)
	h.drainLocked(removed)
}

func (h *http2Client) drainLocked(conns []*http2Conn) {
	for _, cn := range conns {
		cn.retired.Store(true)
		cn.Retire()
	}
	h.draining = append(h.draining, conns...)
}

// removeLocked takes the matching connections out of a list, and returns them.
func (h *http2Client) removeLocked(list *[]*http2Conn, match func(*http2Conn) bool) (removed []*http2Conn) {
	*list = slices.DeleteFunc(*list, func(cn *http2Conn) bool {
		if !match(cn) {
			return false
		}
		h.batch.left = 0
		removed = append(removed, cn)
		return true
	})
	return removed
}

// replaceIfSilent replaces cn if it has received nothing since began, the start of a request that failed or was
// abandoned. It also replaces the idle connections that were silent during that time, which are probably dead too.
func (h *http2Client) replaceIfSilent(cn *http2Conn, began time.Time) {
	silence := clock.Now().Sub(began)
	isBroken := cn.isClosed() && !cn.retired.Load() // a retired one closes with its last request
	isPremature := silence < minSilence && !isBroken
	if isPremature || cn.ReceivedAfter(began) {
		return
	}
	lost := isBroken || dial.IsSilent(cn.socket.Conn)
	isSuspect := func(other *http2Conn) bool { return other == cn || (other.isIdle() && !other.ReceivedAfter(began)) }

	h.mu.Lock()
	defer h.mu.Unlock()
	cn.lost = lost
	switch {
	case lost:
		h.retireIfLocked(isSuspect)
	case len(h.draining) >= maxDrainingConns: // the server may only be slow
	case cn.starting, silence <= longSilence*h.handshake:
		h.replaceIfLocked(isSuspect)
	default:
		h.replaceIfLocked(isSuspect)
		h.retireIfLocked(isSuspect)
	}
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
	conns := slices.Concat(h.conns, h.outgoing, h.draining)
	h.mu.Unlock()
	for _, cn := range conns {
		cn.Sweep(now, h2.Limits{Idle: o.IdleTimeout, Partial: time.Minute})
	}
}

// close gracefully closes all connections once their streams have ended.
func (h *http2Client) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.retireIfLocked(anyConn)
}
