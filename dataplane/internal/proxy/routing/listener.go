package routing

import (
	"cmp"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/clientaddr"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Conn is a connection to the port of a listeners entity.
// The connection can outlive many plans, so each request finds its listener again.
type Conn struct {
	// Secured is the listener that the server name selected when the connection began, or a tcp or udp
	// listener. It is nil for plain HTTP.
	Secured *plan.Listener
	// Drain makes the connection close after the requests in flight. It may be nil.
	Drain func()
	// rechecked caches the verification of the client's certificate under a later policy than that of
	// Secured.
	rechecked atomic.Pointer[clientCheck]
}

// clientCheck is the result of verifying a client's certificate under a plan.Listener.Policy.
type clientCheck struct {
	policy            string
	allowed, verified bool
}

// SelectListener sets the listener whose routes the request or stream can match, and applies its public
// port. It must follow clientaddr.Resolver.Resolve.
func (s *Search) SelectListener(current *plan.Plan, x *pdk.Exchange) {
	q := &x.Request
	if q.IsStream() {
		s.Listener = s.Conn.Secured
	} else {
		s.Listener, s.misdirected = s.Conn.listenerOf(current, x)
	}
	if public := s.Listener.Entity.PublicPort; public != 0 {
		q.Port = public
		q.ForwardedPort = cmp.Or(clientaddr.TrustedPort(q), public)
	}
}

// CalledPort returns the port in the URL that the client called, or 0 for the default port of its scheme. It must
// run before the forwarding headers are replaced.
func (s *Search) CalledPort(q *pdk.Request) int {
	if s.Listener == nil {
		return clientaddr.CalledPort(q, 0)
	}
	return clientaddr.CalledPort(q, s.Listener.Entity.PublicPort)
}

// listenerOf returns the listener of a request, or plan.NoListener. A request is misdirected if the
// client must send it on another connection.
func (c *Conn) listenerOf(current *plan.Plan, x *pdk.Exchange) (l *plan.Listener, misdirected bool) {
	q := &x.Request
	port := current.Port(q.Local.Port())
	var bySNI *plan.Listener
	if c.Secured != nil {
		bySNI = port.Listener(q.SNI)
	}
	valid := port != nil && port.TLS == (c.Secured != nil)
	if valid && port.TLS {
		valid = c.isValidFor(bySNI, q)
	}
	if !valid {
		if c.Drain != nil {
			c.Drain()
		}
		return plan.NoListener, true
	}

	l = port.Listener(clientaddr.ForwardedHost(&x.Text, q.Host))
	switch {
	case l == nil, !port.TLS && l.IsStream():
		return plan.NoListener, false
	case port.TLS && l != bySNI:
		return plan.NoListener, true
	}
	return l, false
}

// isValidFor reports whether a listener would accept the connection's handshake today. It updates
// q.ClientVerified.
func (c *Conn) isValidFor(l *plan.Listener, q *pdk.Request) bool {
	if l == nil || l.Blocked || l.IsStream() {
		return false
	}
	if l.Policy == c.Secured.Policy {
		return true
	}
	check := c.rechecked.Load()
	if check == nil || check.policy != l.Policy {
		refusal, err := l.ClientAuth.Check(q.ClientChain)
		check = &clientCheck{policy: l.Policy, allowed: refusal == 0, verified: err == nil}
		c.rechecked.Store(check)
	}
	q.ClientVerified = check.verified
	return check.allowed
}

// AssumeListener selects the listener of a hypothetical request, if its port belongs to listeners.
func (s *Search) AssumeListener(current *plan.Plan, x *pdk.Exchange) {
	q := &x.Request
	port := current.Port(q.Local.Port())
	if port == nil || (q.Scheme == "udp") != (port.StreamListener("udp") != nil) {
		return
	}
	s.Conn = &Conn{}
	if q.Scheme != "http" {
		l := port.Listener(q.SNI)
		plain := q.Scheme == "tcp" || q.Scheme == "udp"
		if plain == port.TLS || l == nil || l.Blocked || l.IsStream() != q.IsStream() {
			l = plan.NoListener
		}
		s.Conn.Secured = l
	}
	s.SelectListener(current, x)
}
