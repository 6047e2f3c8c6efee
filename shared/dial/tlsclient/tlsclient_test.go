package tlsclient_test

import (
	"crypto/tls"
	"crypto/x509"
	"testing"

	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

// TestServerNames checks that a certificate matches its SANs, or else its common name as in OpenSSL,
// unless a CA has name constraints.
func TestServerNames(t *testing.T) {
	free := tlstest.Issue(t, tlstest.Options{Name: "authority", CA: true})
	bound := tlstest.Issue(t, tlstest.Options{Name: "authority", CA: true, Edit: func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"good.test"} }})

	for _, c := range []struct {
		name      string
		authority *tlstest.Certificate
		leaf      tlstest.Options
		good, bad []string
	}{
		{"common name", free, tlstest.Options{Name: "old.test"}, []string{"old.test", "OLD.test"}, []string{"other.test", "a.old.test", "127.0.0.1", ""}},
		{"wildcard", free, tlstest.Options{Name: "*.old.test"}, []string{"a.old.test"}, []string{"old.test", "a.b.old.test"}},
		{"address as common name", free, tlstest.Options{Name: "127.0.0.1"}, []string{"127.0.0.1"}, []string{"127.0.0.2"}},
		{"names count alone", free, tlstest.Options{Name: "old.test", Hosts: []string{"new.test"}}, []string{"new.test"}, []string{"old.test"}},
		{
			"addresses beside it", free,
			tlstest.Options{Name: "old.test", Hosts: []string{"127.0.0.1"}},
			[]string{"old.test", "127.0.0.1"},
			[]string{"127.0.0.2"},
		},
		{"no name", free, tlstest.Options{}, nil, []string{"old.test"}},
		{"bound authority", bound, tlstest.Options{Name: "good.test"}, nil, []string{"good.test", "old.test"}},
		{"bound authority, names", bound, tlstest.Options{Hosts: []string{"good.test"}}, []string{"good.test"}, []string{"old.test"}},
	} {
		roots := c.authority.Pool()
		c.leaf.Issuer = c.authority
		state := &tls.ConnectionState{PeerCertificates: []*x509.Certificate{tlstest.Issue(t, c.leaf).Leaf}}
		verify := func(name string) error {
			return tlsclient.Identity{Names: []string{name}, Roots: roots, Depth: new(0)}.Verify(state)
		}

		for _, name := range c.good {
			if err := verify(name); err != nil {
				t.Errorf("%s: %q: %v", c.name, name, err)
			}
		}
		for _, name := range c.bad {
			if verify(name) == nil {
				t.Errorf("%s: %q is taken", c.name, name)
			}
		}
	}
}
