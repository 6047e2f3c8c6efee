// Package tlsclient configures outgoing TLS to upstreams and to the servers that plugins call. These
// may be old, so it accepts the cipher suites and certificates that OpenSSL does. TLS between the
// planes is in package clustertls.
package tlsclient

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
)

// Config returns the base of [Verification.Config], which verifies nothing until the caller sets VerifyConnection.
// It offers OpenSSL's default cipher suites, and allows one renegotiation, which IIS uses to request a client
// certificate after reading the request.
func Config() *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS12,
		CipherSuites:       suites,
		Renegotiation:      tls.RenegotiateOnceAsClient,
		InsecureSkipVerify: true, //nolint:gosec // the caller verifies the certificate with Identity.Verify
	}
}

// suites are the cipher suites of crypto/tls except RC4 and 3DES. They include RSA key exchange, which
// crypto/tls does not offer by default and some old servers require.
var suites = func() (out []uint16) {
	for _, s := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		if !strings.Contains(s.Name, "RC4") && !strings.Contains(s.Name, "3DES") {
			out = append(out, s.ID)
		}
	}
	return out
}()

// Identity says which certificates identify a server.
type Identity struct {
	// Names are host names and IP addresses. The certificate must be for one of them, or of Alt. An error names the first.
	Names []string
	Alt   AltNames
	// Roots are the trusted CAs; nil means the system CAs.
	Roots *x509.CertPool
	// Depth limits the number of intermediate CAs; nil means no limit.
	Depth *int
}

// AltNames are subject alternative names. A certificate's common name never matches them.
type AltNames struct{ DNSNames, URIs []string }

// IsEmpty reports whether there are no names.
func (a AltNames) IsEmpty() bool { return len(a.DNSNames)+len(a.URIs) == 0 }

func (a AltNames) match(leaf *x509.Certificate) bool {
	return slices.ContainsFunc(a.DNSNames, func(name string) bool { return leaf.VerifyHostname(name) == nil }) ||
		slices.ContainsFunc(leaf.URIs, func(u *url.URL) bool { return slices.Contains(a.URIs, u.String()) })
}

// Verify verifies the certificate of a connection's server.
func (id Identity) Verify(state *tls.ConnectionState) error {
	if len(state.PeerCertificates) == 0 {
		return errors.New("the server sent no certificate")
	}

	o := x509.VerifyOptions{Roots: id.Roots, Intermediates: x509.NewCertPool()}
	for _, c := range state.PeerCertificates[1:] {
		o.Intermediates.AddCert(c)
	}
	chains, err := state.PeerCertificates[0].Verify(o)
	if err != nil {
		return err
	}
	if err := id.checkName(chains); err != nil {
		return err
	}

	isShortEnough := func(chain []*x509.Certificate) bool { return id.Depth == nil || len(chain)-2 <= *id.Depth }
	if !slices.ContainsFunc(chains, isShortEnough) {
		return fmt.Errorf("the server's certificate chain is longer than tls_verify_depth %d", *id.Depth)
	}
	return nil
}

func (id Identity) checkName(chains [][]*x509.Certificate) error {
	leaf := chains[0][0]
	matches := func(name string) bool { return leaf.VerifyHostname(name) == nil || matchesCommonName(chains, name) }
	switch {
	case slices.ContainsFunc(id.Names, matches), id.Alt.match(leaf):
		return nil
	case len(id.Names) > 0:
		return x509.HostnameError{Certificate: leaf, Host: id.Names[0]}
	}
	return &altNamesError{leaf: leaf, expected: id.Alt}
}

// altNamesError refuses a certificate for an Identity without Names.
type altNamesError struct {
	leaf     *x509.Certificate
	expected AltNames
}

func (*altNamesError) Error() string {
	return "the server's certificate has none of the expected subject alternative names"
}

// matchesCommonName reports whether a certificate without DNS names matches the server by its common
// name, which OpenSSL and Kong accept. crypto/x509 does not apply name constraints to common names, so
// they are rejected if a CA in the chain has constraints.
func matchesCommonName(chains [][]*x509.Certificate, name string) bool {
	leaf := chains[0][0]
	common := leaf.Subject.CommonName
	if len(leaf.DNSNames) > 0 || common == "" {
		return false
	}
	for _, chain := range chains {
		for _, c := range chain {
			if len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains) > 0 {
				return false
			}
		}
	}
	if net.ParseIP(name) != nil {
		return common == name
	}
	return (&x509.Certificate{DNSNames: []string{common}}).VerifyHostname(name) == nil
}
