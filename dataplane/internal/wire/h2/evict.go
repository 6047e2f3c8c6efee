package h2

import (
	"net"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/rawio"
)

// evictTimeout is how long the client of an evicted connection has to read what was sent to it.
const evictTimeout = time.Second

// evict sends GOAWAY and closes the connection without waiting for the client to do so, unless a
// response is still being delivered. It returns within evictTimeout.
func (c *Conn) evict() {
	socket := c.nc
	for { // unwrap TLS, whose Close writes an alert and could block on a client that is not reading
		wrapper, ok := socket.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		socket = wrapper.NetConn()
	}

	var sent rawio.Unacked
	unacked := sent.Any(rawio.Of(socket))
	timer := time.AfterFunc(evictTimeout, func() { _ = socket.Close() })

	c.mu.Lock()
	hasOutput := unacked || c.flushing || len(c.out) > 0
	undelivered := hasOutput && c.lastID != 0 // without a request, the output cannot be a response
	if c.err == nil {
		c.goingAway = true
		c.finalGoAwayLocked()
		c.waitFlushedLocked()
	}
	c.mu.Unlock()

	if !undelivered {
		timer.Stop()
		_ = socket.Close()
	}
}
