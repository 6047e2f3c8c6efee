package plan

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/tlsclient"
)

// describeRejection rewrites err, the failure to verify a server's chain, to say what the certificate has and
// what was expected.
func (u *UpstreamTLS) describeRejection(err error, chain []*x509.Certificate) error {
	if len(chain) == 0 {
		return err
	}
	if unknown, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		trusted := "the service's ca_certificates"
		if u.roots == nil {
			trusted = "the node's default CAs, and the service has no ca_certificates"
		}
		issuer := unknown.Cert.Issuer
		return fmt.Errorf("the certificate's issuer %.48q is not in %s", cmp.Or(issuer.CommonName, issuer.String()), trusted)
	}

	names := listNames(namesOf(chain[0]))
	if mismatch, ok := errors.AsType[x509.HostnameError](err); ok {
		return fmt.Errorf("the certificate is for %s, not %.64q", names, mismatch.Host)
	}
	if errors.Is(err, tlsclient.ErrAltNames) {
		return fmt.Errorf("the certificate is for %s, but tls_sans has %s", names, listNames(slices.Concat(u.sans.DNSNames, u.sans.URIs)))
	}
	return err
}

// namesOf returns the subject alternative names of a certificate, or else its common name.
func namesOf(c *x509.Certificate) []string {
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	for _, uri := range c.URIs {
		names = append(names, uri.String())
	}
	if len(names) == 0 {
		return []string{c.Subject.CommonName}
	}
	return names
}

// listedBytes is the length after which listNames only counts names, so that a reason has room for what was expected.
const listedBytes = 100

func listNames(names []string) string {
	var list strings.Builder
	for i, name := range names {
		if list.Len() > listedBytes {
			return fmt.Sprintf("%s and %d more", list.String(), len(names)-i)
		}
		if i > 0 {
			list.WriteString(", ")
		}
		_, _ = fmt.Fprintf(&list, "%.64q", name)
	}
	return list.String()
}
