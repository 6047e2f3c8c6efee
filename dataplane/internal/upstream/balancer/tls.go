package balancer

import (
	"cmp"
	"crypto/tls"
	"sync/atomic"
)

// ClientCertificate is a certificate that the gateway presents to upstreams.
type ClientCertificate struct {
	// ID identifies the certificate: it differs whenever the key pair does.
	ID   string
	Pair tls.Certificate

	renewed atomic.Pointer[tls.Certificate]
}

// Renew replaces Pair for future handshakes. Existing connections are unaffected.
func (c *ClientCertificate) Renew(pair *tls.Certificate) { c.renewed.Store(pair) }

func (c *ClientCertificate) current() *tls.Certificate { return cmp.Or(c.renewed.Load(), &c.Pair) }

// ApplyTo makes config present the certificate to any server that requests one. Like OpenSSL, it
// ignores the server's list of acceptable CAs, because the server may know intermediates that the
// client does not.
func (c *ClientCertificate) ApplyTo(config *tls.Config) {
	if config.ClientSessionCache != nil {
		config.ClientSessionCache = sessionsOf{client: c, cache: config.ClientSessionCache}
	}
	config.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair := c.current()
		request.AcceptableCAs = nil
		if err := request.SupportsCertificate(pair); err != nil {
			return new(tls.Certificate), nil
		}
		return pair, nil
	}
}

// sessionsOf resumes only the sessions of the current certificate. A resumed session keeps the identity of
// its first handshake, and each resumption yields a new ticket, so a renewal might never reach the server.
type sessionsOf struct {
	client *ClientCertificate
	cache  tls.ClientSessionCache
	// pair is the certificate that a connection began with; nil means the current one.
	pair *tls.Certificate
}

// ForConnection implements transport.SessionCache. A ticket that arrives after a renewal still belongs to the
// old certificate.
func (s sessionsOf) ForConnection() tls.ClientSessionCache {
	s.pair = s.client.current()
	return s
}

func (s sessionsOf) key(server string) string {
	if pair := cmp.Or(s.pair, s.client.current()); pair != &s.client.Pair {
		return server + " " + string(pair.Certificate[0])
	}
	return server
}

// Get implements tls.ClientSessionCache.
func (s sessionsOf) Get(server string) (*tls.ClientSessionState, bool) {
	return s.cache.Get(s.key(server))
}

// Put implements tls.ClientSessionCache.
func (s sessionsOf) Put(server string, session *tls.ClientSessionState) {
	s.cache.Put(s.key(server), session)
}
