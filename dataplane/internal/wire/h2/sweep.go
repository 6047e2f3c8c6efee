package h2

import "time"

// Limits are the inactivity timeouts that Sweep enforces; 0 disables one.
type Limits struct {
	// Idle limits how long the connection may have no streams.
	// Partial limits how long a frame or header block may remain incomplete.
	// Start limits the wait for the peer's first SETTINGS frame.
	Idle, Partial, Start time.Duration
}

// idleBufferTTL is how long a connection that sends nothing keeps its write buffers.
const idleBufferTTL = time.Second

// Sweep enforces the limits and frees idle buffers. The connection's owner must call it periodically.
func (c *Conn) Sweep(now time.Time, l Limits) {
	timedOut := c.sweep(now, l)
	if timedOut {
		c.shutdown(ErrTimeout)
		_ = c.nc.Close()
	}
}

// sweep is the part of Sweep that holds the lock. It reports whether the Start or Partial limit is exceeded.
func (c *Conn) sweep(now time.Time, l Limits) (timedOut bool) {
	expired := func(since time.Time, limit time.Duration) bool {
		return limit > 0 && !since.IsZero() && now.Sub(since) > limit
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.rapidResets = 0
	c.freeEmptyBuffersLocked()

	if !c.flushing && len(c.out) == 0 && expired(c.lastSent, idleBufferTTL) {
		c.out = nil // free the write buffers, which may be large
		c.spare = nil
	}

	if c.err != nil {
		return false
	}
	settingsOverdue := !c.gotSettings && expired(c.started, l.Start)
	if settingsOverdue || expired(c.partialSince, l.Partial) {
		return true
	}
	if expired(c.idleSince, l.Idle) {
		c.goAwayLocked()
	}
	return false
}
