package serverblock

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/process/accesslog"
	"github.com/sluice-gateway/sluice/shared/process/listen"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// Policy is a server block's directives with their files loaded.
type Policy struct {
	*settings.ServerBlock

	ClientAuth *ClientAuth
	Headers    Headers
	// Suites lists the cipher suites for TLS 1.2 and earlier; nil means crypto/tls's defaults.
	Suites []uint16
}

// NewPolicy loads the policy of a server. It reads no files if the server has no listeners.
func NewPolicy(s *settings.Settings, server settings.Server, log hclog.Logger) (*Policy, error) {
	p := &Policy{ServerBlock: s.Server(server), ClientAuth: &ClientAuth{}}
	var err error
	p.Suites, err = Suites(s)
	if err != nil || len(p.Listeners) == 0 {
		return p, err
	}
	if p.ClientAuth, err = NewClientAuth(&p.Clients); err != nil {
		return nil, err
	}
	for _, l := range p.Listeners {
		if !l.TLS && l.Network == "tcp" && p.Clients.Mode == tls.RequireAndVerifyClientCert {
			log.Warn(p.Clients.Setting+" does not apply to an address without the ssl flag", "address", l.Address)
		}
	}
	p.Headers = newHeaders(p.ServerBlock, s.Definitions("http", "map"), log)
	return p, nil
}

// Guard applies a Policy to listeners other than the proxy's. Call Store before the first connection to
// set the policy, and again to replace it.
type Guard struct{ atomic.Pointer[Policy] }

// TLS returns a copy of base that applies the current policy's versions, cipher suites and client
// verification at each handshake. A rejected client gets a TLS alert.
func (g *Guard) TLS(base *tls.Config) *tls.Config {
	out := base.Clone()
	out.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		p := g.Load()
		c := base.Clone()
		c.MinVersion = max(p.MinTLS, tls.VersionTLS12)
		c.CipherSuites = p.Suites
		c.MaxVersion = max(p.MaxTLS, c.MinVersion)
		p.ClientAuth.Request(c)
		c.VerifyConnection = func(state tls.ConnectionState) error { // runs for resumed sessions too
			if refusal, err := p.ClientAuth.Check(state.PeerCertificates); refusal != 0 {
				return err
			}
			return nil
		}
		return c, nil
	}
	return out
}

// Listen opens l. A PROXY header names the client if real_ip_header is proxy_protocol or unset, and the peer is in
// set_real_ip_from, as on the proxy's listeners.
func (g *Guard) Listen(l settings.Listener) (net.Listener, error) {
	return listen.Open(l, func(peer netip.Addr) bool {
		p := g.Load()
		return p != nil && (p.usesProxyProtocol() || p.RealIP.Header == "") && Contains(p.RealIP.From, peer)
	})
}

func (p *Policy) usesProxyProtocol() bool {
	return strings.EqualFold(p.RealIP.Header, "proxy_protocol")
}

// Listener wraps l to close connections from peers that the access rules deny.
func (g *Guard) Listener(l net.Listener, log hclog.Logger) net.Listener {
	return &listener{l, g, log}
}

type listener struct {
	net.Listener

	guard *Guard
	log   hclog.Logger
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.guard.Load().Access.Allows(listen.IP(conn.RemoteAddr())) {
			return conn, nil
		}
		l.log.Warn("connection refused by nginx_http_deny", "listener", l.Addr().String(), "peer", conn.RemoteAddr().String())
		_ = conn.Close()
	}
}

// Handler responds 403 to clients that the access rules deny, and adds the policy's headers. Behind a
// peer in set_real_ip_from, next sees the client's address as RemoteAddr.
func (g *Guard) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p := g.Load()
		var peer, local netip.AddrPort // zero for a Unix socket
		if tcp, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok {
			local, _ = netip.ParseAddrPort(tcp.String()) // unlike AddrPort, String unmaps IPv4
			peer, _ = netip.ParseAddrPort(r.RemoteAddr)  // always valid, because net/http formatted it
		}

		client, isAllowed := p.identify(peer, r.Header)
		if len(p.Headers) > 0 {
			hw := &headerWriter{ResponseWriter: w, headers: p.Headers, x: accesslog.ExchangeOf(r)}
			hw.x.ID = rand.Text()
			hw.x.Request.Peer = peer
			hw.x.Request.Client = client
			hw.x.Request.Local = local
			defer hw.addHeadersOnce(http.StatusOK) // if the handler has written nothing
			w = hw
		}

		if client != peer {
			r = r.WithContext(r.Context()) // a copy, because a handler must not change its request
			r.RemoteAddr = client.String()
		}
		if isAllowed {
			next.ServeHTTP(w, withVerifiedLeaf(r, p.ClientAuth))
			return
		}

		var page pdk.Exchange
		_ = page.ExitStatus(http.StatusForbidden)
		w.Header().Set("Content-Type", page.Response.Header.Get("Content-Type"))
		w.WriteHeader(http.StatusForbidden)
		_, _ = w.Write(page.Response.Buffered) // the client may have disconnected
	})
}

// identify returns a request's client, and whether the access rules admit it. A disputed client has its proxy's address.
func (p *Policy) identify(peer netip.AddrPort, h http.Header) (client netip.AddrPort, isAllowed bool) {
	trusted := func(a netip.Addr) bool { return Contains(p.RealIP.From, a) }
	switch {
	case p.usesProxyProtocol(), !trusted(peer.Addr()):
		return peer, p.Access.Allows(peer.Addr())
	case p.RealIP.Header != "":
		client = RealIP(peer, h.Values(p.RealIP.Header), p.RealIP.Recursive, trusted)
		return client, p.Access.Allows(client.Addr())
	}

	isListed := func(a netip.Addr) bool {
		return slices.ContainsFunc(p.RealIP.From, func(n settings.Network) bool { return n.Prefix.Bits() > 0 && n.Contains(a) })
	}
	client, disputed := GuessClient(h.Values("X-Real-IP"), h.Values("X-Forwarded-For"), isListed)
	if disputed[0].IsValid() {
		return peer, p.Access.Allows(disputed[0]) && p.Access.Allows(disputed[1])
	}
	client = cmp.Or(client, peer)
	return client, p.Access.Allows(client.Addr())
}

// withVerifiedLeaf returns r with the client's certificate in TLS.VerifiedChains, if auth trusts it. The
// handshake leaves that field empty, because it only requests a certificate.
func withVerifiedLeaf(r *http.Request, auth *ClientAuth) *http.Request {
	if r.TLS == nil || auth == nil || auth.verify(r.TLS.PeerCertificates) != nil {
		return r
	}
	state := *r.TLS
	state.VerifiedChains = [][]*x509.Certificate{{state.PeerCertificates[0]}}
	r = r.WithContext(r.Context())
	r.TLS = &state
	return r
}

// headerWriter adds headers once the status is known.
type headerWriter struct {
	http.ResponseWriter

	headers Headers
	x       *pdk.Exchange
}

func (w *headerWriter) addHeadersOnce(status int) {
	response := &w.x.Response
	h := w.Header()
	if response.Status != 0 || status < http.StatusOK {
		return
	}
	response.Status = status
	accesslog.CopyHeader(&response.Header, h)
	w.headers.Add(w.x)
	for i := range w.headers {
		name := w.headers[i].name
		h[http.CanonicalHeaderKey(name)] = response.Header.Values(nil, name)
	}
}

func (w *headerWriter) WriteHeader(status int) {
	w.addHeadersOnce(status)
	w.ResponseWriter.WriteHeader(status)
}

func (w *headerWriter) Write(p []byte) (int, error) {
	w.addHeadersOnce(http.StatusOK)
	return w.ResponseWriter.Write(p)
}

// Flush implements http.Flusher.
func (w *headerWriter) Flush() {
	w.addHeadersOnce(http.StatusOK)
	_ = http.NewResponseController(w.ResponseWriter).Flush() // the next write reports the error
}

// Unwrap returns the underlying writer, for http.ResponseController.
func (w *headerWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
