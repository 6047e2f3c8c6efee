package transport

import (
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const SpreadConns = spreadConns

// WaitForReadAhead simulates a stalled client. It waits until the given number of bytes has been read ahead,
// the response has ended or the temporary file is full.
func WaitForReadAhead(t *testing.T, x *pdk.Exchange, until int64) {
	t.Helper()
	a := x.Response.Body.(*readAheadBody)
	testkit.WaitFor(t, "the read-ahead", func() bool {
		a.mu.Lock()
		done := a.writePos >= until || a.err != nil || a.full || !a.hasSpaceLocked()
		reading := a.reading
		a.mu.Unlock()
		if !done && !reading && a.timer != nil {
			a.timer.Reset(0) // the timer does nothing if it fires while this function holds the lock
		}
		return done
	})
}

// WaitForIdleInput waits until data or a close has reached the socket of each pooled connection. It reads
// nothing.
func WaitForIdleInput(t *testing.T, e *Endpoint) {
	t.Helper()
	testkit.WaitFor(t, "input on the pooled connections", func() bool {
		arrived := true
		e.shared.idle.closeIf(func(c *conn) bool {
			socket := c.raw
			if socket == nil {
				socket = c.tlsSocket
			}
			_ = socket.Control(c.peekFunc)
			arrived = arrived && (c.stale || c.pending)
			return false
		})
		return arrived
	})
}

// ExpireIdleDeadlines gives the pooled connections the deadlines of a request that was sent an hour ago.
func ExpireIdleDeadlines(e *Endpoint) {
	sent := time.Now().Add(-time.Hour)
	e.shared.idle.closeIf(func(c *conn) bool {
		c.readDeadline = zeroDeadline
		c.writeDeadline = zeroDeadline
		c.armReadDeadline(sent, time.Minute)
		c.armWriteDeadline(sent, time.Minute)
		return false
	})
}
