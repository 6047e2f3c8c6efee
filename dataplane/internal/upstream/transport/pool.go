package transport

import (
	"maps"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// pool holds connections to an endpoint. All clients share the endpoint's own pool, until they send an NTLM or
// Negotiate login. The upstream then authenticates the connection, so the client gets a private pool.
type pool struct {
	e     *Endpoint
	idle  *idlePool
	dials *dialQueue
	http2 *http2Client
}

func newPool(e *Endpoint, shards, spread int) *pool {
	p := &pool{e: e, idle: newIdlePool(e.transport.options.PoolSize, shards), dials: newDialQueue()}
	if e.key.Protocol == H2 || e.key.Protocol == H2C {
		p.http2 = &http2Client{e: e, spread: spread, closed: &p.idle.closed}
	}
	return p
}

// poolFor returns the pool that x must use.
func (e *Endpoint) poolFor(x *pdk.Exchange) *pool {
	private := x.Request.FindPrivatePool(e)
	if private == nil && x.Request.HasConnectionLogin() {
		private = x.Request.OpenPrivatePool(e, e.openPrivatePool)
	}
	if private == nil {
		return e.shared
	}
	x.OnRelease(private)
	return private.Pool.(*pool)
}

func (e *Endpoint) openPrivatePool() pdk.ConnPool {
	p := newPool(e, 1, 1)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.private == nil {
		e.private = map[*pool]struct{}{}
	}
	e.private[p] = struct{}{}
	p.idle.closed.Store(e.unregistered.Load())
	return p
}

func (e *Endpoint) privatePools() []*pool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.private) == 0 {
		return nil
	}
	return slices.Collect(maps.Keys(e.private))
}

// getConn returns the most recently used idle connection. If there is none, it dials a new one or gets
// one in the dialQueue. It always dials if fresh is set.
func (p *pool) getConn(c *Call, fresh bool) (cn *conn, reused bool, err *Error) {
	for !fresh {
		cn = p.idle.takeConn()
		if cn == nil {
			break
		}
		if cn.slot.Begin() { // Begin fails if the connection limiter has evicted the connection
			return cn, true, nil
		}
	}

	ctx, stop := c.dialContext()
	defer stop()

	start := clock.Now()
	timeout := c.Timeouts.Connect
	defer func() { c.DialTime = clock.Now().Sub(start) }()

	var turn *dialTurn
	if !fresh && p.e.transport.options.PoolSize > 0 {
		limit := maxDialWait
		if timeout > 0 {
			limit = min(limit, timeout/4)
		}
		cn, turn = p.dials.wait(ctx, limit)
		if cn != nil {
			return cn, true, nil
		}
		if timeout > 0 {
			timeout -= min(clock.Now().Sub(start), limit)
		}
	}

	cn, err = p.e.dialFor(ctx, timeout, turn)
	return cn, false, err
}

// putConn returns a connection to the pool, or closes it.
func (p *pool) putConn(cn *conn) {
	o := &p.e.transport.options
	cn.requests++
	if o.MaxRequests > 0 && cn.requests >= o.MaxRequests {
		cn.close()
		return
	}
	p.keepConn(cn)
}

// adopt adds a connection whose dial began at start, and that no request waits for.
func (p *pool) adopt(cn *conn, start time.Time) {
	if p.http2 != nil {
		p.http2.adopt(cn, start)
		return
	}
	cn.idleSince = clock.Now()
	p.keepConn(cn)
}

// keepConn gives a connection to a queued request, or makes it idle.
func (p *pool) keepConn(cn *conn) {
	if p.dials.offer(cn) {
		return
	}
	cn.slot.End()
	if evicted := p.idle.putConn(cn); evicted != nil {
		evicted.close()
	}
}

// closeIdleSince closes the connections that have been idle since began, the start of a request that timed out.
// Whatever silenced that request's connection, such as a lost NAT entry, has probably silenced them too. Connections
// that were used since then are known to work.
func (p *pool) closeIdleSince(began time.Time) {
	p.idle.closeIf(func(cn *conn) bool { return !cn.idleSince.After(began) })
}

// Evictable implements pdk.ConnPool.
func (p *pool) Evictable() bool { return p.http2 == nil }

// Close implements pdk.ConnPool.
func (p *pool) Close() {
	p.e.mu.Lock()
	delete(p.e.private, p)
	p.e.mu.Unlock()
	p.stopPooling()
}

func (p *pool) stopPooling() {
	p.idle.closed.Store(true)
	p.idle.closeIf(func(*conn) bool { return true })
	if p.http2 != nil {
		p.http2.close()
	}
}

// sweep closes idle connections that have expired or that the peer has closed.
func (p *pool) sweep(now time.Time, interval time.Duration) {
	expiry := now.Add(-p.e.transport.options.IdleTimeout)
	lastSweep := now.Add(-interval)
	p.idle.closeIf(func(cn *conn) bool {
		if cn.idleSince.Before(expiry) {
			return true
		}
		return cn.idleSince.Before(lastSweep) && cn.isStale()
	})
	if p.http2 != nil {
		p.http2.sweep(now)
	}
}

// releaseEarly returns a private connection to its pool before the client has the whole response. An HTTP/2
// client's next request does not wait for this exchange to end, and needs the same connection. Long
// responses are left to ReadAhead, except for a 401 challenge.
func (t *roundTrip) releaseEarly(x *pdk.Exchange) {
	switch {
	case x.Response.Body == nil:
		t.releaseConn()
	case x.Response.Status == 401 || !CanReadAhead(x):
		x.Response.Body = releasingBody{&t.body, t}
	}
}

// releasingBody is a response body that releases its connection when it has been read.
type releasingBody struct {
	*message.Body

	t *roundTrip
}

// Read implements pdk.Body.
func (b releasingBody) Read(p []byte) (int, error) {
	n, err := b.Body.Read(p)
	if b.Done() {
		b.t.releaseConn()
	}
	return n, err
}

// Whole returns the rest of the body if all of it has been received.
func (b releasingBody) Whole() ([]byte, bool) {
	p, ok := b.Body.Whole()
	if ok {
		b.t.releaseConn()
	}
	return p, ok
}
