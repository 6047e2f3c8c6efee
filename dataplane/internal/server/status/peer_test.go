package status_test

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/server/status"
)

// addressedConn has nothing but its addresses.
type addressedConn struct {
	net.Conn

	own, peer net.Addr
}

func (c addressedConn) LocalAddr() net.Addr  { return c.own }
func (c addressedConn) RemoteAddr() net.Addr { return c.peer }

// addressOf takes a text that is no IP address for a Unix socket.
func addressOf(text string) net.Addr {
	if ip := net.ParseIP(text); ip != nil {
		return &net.TCPAddr{IP: ip, Port: 8007}
	}
	return &net.UnixAddr{Name: text}
}

func onConnection(r *http.Request, own, peer string) *http.Request {
	r.RemoteAddr = addressOf(peer).String()
	return r.WithContext(status.ConnContext(r.Context(), addressedConn{own: addressOf(own), peer: addressOf(peer)}))
}

func fromLoopback(r *http.Request) *http.Request { return onConnection(r, "127.0.0.1", "127.0.0.1") }

func TestOnlyALocalPeerDrainsWithoutACertificate(t *testing.T) {
	verified := &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{{}}}}
	unverified := &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{}}}
	for _, c := range []struct {
		own, peer, forwardedFor string
		tls                     *tls.ConnectionState
		want                    bool
	}{
		{own: "127.0.0.1", peer: "127.0.0.1", want: true},
		{own: "127.0.0.2", peer: "127.0.0.1", want: true},
		{own: "::1", peer: "::1", want: true},
		{own: "192.0.2.1", peer: "192.0.2.1", want: true},
		{own: "status.sock", peer: "@", want: true},
		{own: "192.0.2.1", peer: "192.0.2.2", tls: verified, want: true},

		{own: "192.0.2.1", peer: "192.0.2.2"},
		{own: "192.0.2.1", peer: "192.0.2.2", tls: unverified},
		{own: "192.0.2.1", peer: "127.0.0.6"},
		{own: "192.0.2.1", peer: "192.0.2.2", forwardedFor: "192.0.2.1"},
		{own: "127.0.0.1", peer: "127.0.0.1", forwardedFor: "192.0.2.2"},
	} {
		r := onConnection(httptest.NewRequest(http.MethodPost, "/status/ready?status=draining", http.NoBody), c.own, c.peer)
		r.RemoteAddr = addressOf(cmp.Or(c.forwardedFor, c.peer)).String()
		r.TLS = c.tls

		h := status.New(status.Options{State: testState})
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if h.Draining() != c.want || (w.Code == http.StatusForbidden) == c.want {
			t.Errorf("%+v: got %d, and draining = %v", c, w.Code, h.Draining())
		}
	}
}
