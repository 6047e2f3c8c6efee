package dial

import (
	"context"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

// A connection can count as silent only after a request has waited this long for an acknowledgment, or for a response.
const (
	minAckWait      = 50 * time.Millisecond
	minResponseWait = time.Second
)

// httpPool closes the idle connections of a transport when a request has timed out on a silent connection. Whatever
// silenced that connection, such as a lost NAT entry, has probably silenced the idle ones too.
//
// It watches the connections rather than the requests, because callers expect a plain http.Transport.
type httpPool struct {
	transport *http.Transport
	dialer    Dialer
	epoch     time.Time
	lastRead  atomic.Int64 // when any connection last received data
}

// now returns the nanoseconds since the epoch, which are never 0.
func (p *httpPool) now() int64 { return int64(time.Since(p.epoch)) + 1 }

func (p *httpPool) dial(ctx context.Context, network, address string) (net.Conn, error) {
	start := time.Now()
	conn, err := p.dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &httpConn{Conn: conn, pool: p, dialTime: time.Since(start)}, nil
}

type httpConn struct {
	net.Conn

	pool         *httpPool
	dialTime     time.Duration // at least one round trip
	waitingSince atomic.Int64  // the first write since the last read, or 0
	written      atomic.Int64  // bytes since the last read
}

// NetConn returns the socket.
func (c *httpConn) NetConn() net.Conn { return c.Conn }

// Write implements net.Conn.
func (c *httpConn) Write(p []byte) (int, error) {
	c.waitingSince.CompareAndSwap(0, c.pool.now())
	c.written.Add(int64(len(p)))
	return c.Conn.Write(p)
}

// Read implements net.Conn.
func (c *httpConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.waitingSince.Store(0)
		c.written.Store(0)
		c.pool.lastRead.Store(c.pool.now())
	}
	if os.IsTimeout(err) && c.maybeSilent() {
		c.pool.transport.CloseIdleConnections() // before the transport repeats the request
	}
	return n, err
}

// Close implements net.Conn. The transport calls it when a request times out or is canceled.
func (c *httpConn) Close() error {
	if c.maybeSilent() {
		go c.pool.transport.CloseIdleConnections() // the caller may hold the transport's locks
	}
	return c.Conn.Close()
}

// maybeSilent reports whether the network may be dropping the packets of a waiting request. In contrast, a server
// that is only slow acknowledges the request, and responds on other connections meanwhile.
func (c *httpConn) maybeSilent() bool {
	since := c.waitingSince.Load()
	waited := time.Duration(c.pool.now() - since)
	switch {
	case since == 0, waited < minAckWait:
		return false
	case IsSilent(c.Conn):
		return true
	case c.pool.lastRead.Load() > since:
		return false
	case waited >= minResponseWait:
		return true
	case waited < 2*c.dialTime:
		return false // the acknowledgment of a distant server may be under way
	}
	return int64(Unacknowledged(c.Conn)) >= c.written.Load()
}
