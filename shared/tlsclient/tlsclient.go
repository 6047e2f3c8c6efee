// Package tlsclient is how the gateway calls servers of others with TLS: targets, and what
// plugins ask. They may be old, and their certificates are taken as OpenSSL takes them. It
// refuses to know the link of the planes, which tlsutil has.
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

// For returns what handshakes with the server of a name go by. It is verified by roots, nil
// for the machine's own, if verify is set.
func For(name string, roots *x509.CertPool, verify bool) *tls.Config {
	c := Config()
	c.ServerName = name
	if verify {
		c.VerifyConnection = func(state tls.ConnectionState) error { return Verify(&state, name, roots, -1) }
	}
	return c
}

// Config returns what handshakes go by; Verify is the caller's to add. Servers choose from
// what OpenSSL offers by default, and may ask for a certificate once they have read the
// request, as IIS does.
func Config() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12, CipherSuites: suites, Renegotiation: tls.RenegotiateOnceAsClient,
		InsecureSkipVerify: true, //nolint:gosec // see above
	}
}

// suites are those of crypto/tls without the ones that are broken. It would not offer an
// exchange of keys by RSA, which is all that some old servers have; others never choose it.
var suites = func() (out []uint16) {
	for _, s := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		if !strings.Contains(s.Name, "RC4") && !strings.Contains(s.Name, "3DES") {
			out = append(out, s.ID)
		}
	}
	return out
}()

// Verify checks a server's certificate as crypto/tls would, with a limit on the
// number of authorities between it and a root, less than 0 for none. The name may be an
// address, which is not in the handshake's own state.
func Verify(state *tls.ConnectionState, name string, roots *x509.CertPool, depth int) error {
	return VerifyAny(state, name, AltNames{}, roots, depth)
}

// AltNames are subject alternative names that identify a server besides its host name.
type AltNames struct{ DNSNames, URIs []string }

func (a AltNames) match(leaf *x509.Certificate) bool {
	return slices.ContainsFunc(a.DNSNames, func(name string) bool { return leaf.VerifyHostname(name) == nil }) ||
		slices.ContainsFunc(leaf.URIs, func(u *url.URL) bool { return slices.Contains(a.URIs, u.String()) })
}

// VerifyAny is Verify for a certificate that is for name or for one of alt.
func VerifyAny(state *tls.ConnectionState, name string, alt AltNames, roots *x509.CertPool, depth int) error {
	if name == "" {
		return errors.New("no server name to verify the certificate against")
	}
	if len(state.PeerCertificates) == 0 {
		return errors.New("the server sent no certificate")
	}
	leaf := state.PeerCertificates[0]
	o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range state.PeerCertificates[1:] {
		o.Intermediates.AddCert(c)
	}
	chains, err := leaf.Verify(o)
	if err != nil {
		return err
	}
	if err := leaf.VerifyHostname(name); err != nil && !namedBySubject(chains, name) && !alt.match(leaf) {
		return err
	}
	if depth < 0 {
		return nil
	}
	for _, chain := range chains {
		if len(chain)-2 <= depth {
			return nil
		}
	}
	return fmt.Errorf("the server's certificate chain is longer than tls_verify_depth %d", depth)
}

// namedBySubject tells whether a certificate without DNS names is for a server by its common
// name, which OpenSSL and with it Kong accept. What an authority may sign for is not checked
// of such names, so they do not count under one that is bound to some.
func namedBySubject(chains [][]*x509.Certificate, name string) bool {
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
