package proxy

import (
	"cmp"
	"context"
	"crypto/tls"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routing"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// ListenerConn handles the requests or the stream of one connection to the port of a listeners entity.
type ListenerConn struct {
	p    *Proxy
	conn routing.Conn
}

// NewListenerConn returns the handler of a connection. secured is the listener that the TLS server name
// selected, or nil without TLS. drain is called if the connection can serve no more requests.
func (p *Proxy) NewListenerConn(secured *plan.Listener, drain func()) *ListenerConn {
	return &ListenerConn{p: p, conn: routing.Conn{Secured: secured, Drain: drain}}
}

// Serve is Proxy.Serve for this connection.
func (c *ListenerConn) Serve(x *pdk.Exchange, r Responder) {
	c.p.contextOf(x).search.Conn = &c.conn
	c.p.Serve(x, r)
}

// Refuse is Proxy.Refuse for this connection.
func (c *ListenerConn) Refuse(x *pdk.Exchange, r Responder, status int) {
	c.p.contextOf(x).search.Conn = &c.conn
	c.p.Refuse(x, r, status)
}

// Stream is Proxy.Stream for this connection.
func (c *ListenerConn) Stream(ctx context.Context, x *pdk.Exchange, client StreamClient) {
	c.p.contextOf(x).search.Conn = &c.conn
	c.p.Stream(ctx, x, client)
}

// Handshake is Proxy.Handshake for this connection. It returns the listener's certificate unless a plugin
// chose another.
func (c *ListenerConn) Handshake(hello *tls.ClientHelloInfo) (*tls.Certificate, pdk.HandshakeOptions, error) {
	own := c.conn.Secured.Certificate(hello)
	current := c.p.o.Plan()
	current.Former().CountHandshake(hello.ServerName)
	if len(current.Handshakes) == 0 {
		return own, pdk.HandshakeOptions{}, nil
	}
	chosen, options, err := c.p.runCertificatePhase(current, hello, own)
	return cmp.Or(chosen, own), options, err
}
