package proxy

import (
	"crypto/tls"
	"errors"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/clientaddr"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

var errHandshake = errors.New("a plugin refused the handshake")

// Handshake runs the certificate phases of the global plugins, and returns an error if one of them
// fails or exits. It returns the certificate that a phase chose, or else the one that matches the SNI.
// The certificate is nil if there is none, or if no plugin has a certificate phase.
func (p *Proxy) Handshake(hello *tls.ClientHelloInfo) (*tls.Certificate, pdk.HandshakeOptions, error) {
	current := p.o.Plan()
	current.Former().CountHandshake(hello.ServerName)
	if len(current.Handshakes) == 0 {
		return nil, pdk.HandshakeOptions{}, nil
	}
	return p.runCertificatePhase(current, hello, current.Certificate(hello))
}

// runCertificatePhase returns the certificate that a plugin chose, or else matched, which may be nil.
func (p *Proxy) runCertificatePhase(current *plan.Plan, hello *tls.ClientHelloInfo, matched *tls.Certificate) (*tls.Certificate, pdk.HandshakeOptions, error) {
	x := &pdk.Exchange{View: current, Start: time.Now(), Certificate: matched}
	defer x.Reset()

	q := &x.Request
	q.SNI = strings.ToLower(hello.ServerName)
	q.Scheme = "https"

	if hello.Conn != nil {
		q.Peer = clientaddr.AddrPort(hello.Conn.RemoteAddr())
		q.Local = clientaddr.AddrPort(hello.Conn.LocalAddr())
	}

	q.Client = q.Peer
	x.ID = p.ids.Next(&x.Text)
	rc := p.newContext(current, x)
	for _, i := range current.Handshakes {
		if !rc.runPhase(i, i.Phases.Certificate) {
			return nil, pdk.HandshakeOptions{}, errHandshake
		}
	}
	return x.Certificate, x.Handshake, nil
}
