package tlsclient

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// Verification says whether a server's certificate is verified, and what an operator can change if it is
// refused. The zero value verifies.
type Verification struct {
	// Skip accepts any certificate.
	Skip bool
	// Field is the config field that turns verification off, such as "redis.ssl_verify"; "" means that none does.
	Field string
	// Off is the value of Field that does so; "" means false.
	Off string
	// NameField is the config field that sets the expected name; "" means that only the address does.
	NameField string
	// CAs says where trusted CAs are added; "" means lua_ssl_trusted_certificate.
	CAs string
}

// SystemCAs is the value of [Verification.CAs] for a connection that trusts no other CAs.
const SystemCAs = "the system CAs"

// ByField returns the Verification of a boolean config field with the given name and value.
func ByField(name string, verify bool) Verification { return Verification{Skip: !verify, Field: name} }

// IsVerifyField reports whether a boolean config field with this name switches verification.
func IsVerifyField(name string) bool {
	return strings.HasSuffix(name, "ssl_verify") || name == "tls_verify" || name == "https_verify" || name == "verify_ldap_host"
}

// Config returns the TLS config for the named server. Nil roots mean the system CAs.
func (v Verification) Config(name string, roots *x509.CertPool) *tls.Config {
	c := Config()
	c.ServerName = name
	c.VerifyConnection = v.Checking(Identity{Names: []string{name}, Roots: roots}.Verify)
	return c
}

// Checking returns a [tls.Config.VerifyConnection] that runs check, such as [Identity.Verify], and explains its error.
// With Skip, it returns nil.
func (v Verification) Checking(check func(*tls.ConnectionState) error) func(tls.ConnectionState) error {
	if v.Skip {
		return nil
	}
	return func(state tls.ConnectionState) error {
		if err := check(&state); err != nil {
			return v.Explain(&tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err})
		}
		return nil
	}
}

// Explain rewrites the error for a refused certificate to say what is wrong, and how to fix it. It returns any
// other error unchanged.
func (v Verification) Explain(err error) error {
	failed, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok || Refusal(err) != nil {
		return err
	}
	text := v.describe(failed)
	if v.Field != "" {
		text += ", or set " + v.Field + ": " + cmp.Or(v.Off, "false")
	}
	return &refusal{text: text, cause: err}
}

// describe returns a certificate's fault, and the fix that keeps verification on.
func (v Verification) describe(failed *tls.CertificateVerificationError) string {
	if unknown, ok := errors.AsType[x509.UnknownAuthorityError](failed); ok && unknown.Cert != nil {
		issuer := cmp.Or(unknown.Cert.Issuer.CommonName, unknown.Cert.Issuer.String())
		return fmt.Sprintf("the certificate's issuer %.48q is not trusted: add its CA to %s", issuer, cmp.Or(v.CAs, "lua_ssl_trusted_certificate"))
	}
	if mismatch, ok := errors.AsType[x509.HostnameError](failed); ok {
		if slices.Contains(namesOf(mismatch.Certificate), mismatch.Host) { // below a CA with name constraints, or through a proxy
			return fmt.Sprintf("the certificate has %.64q only as its common name: reissue it with a subject alternative name", mismatch.Host)
		}
		names := listNames(namesOf(mismatch.Certificate))
		return fmt.Sprintf("the certificate is for %s, not %.64q: use its name in %s", names, mismatch.Host, cmp.Or(v.NameField, "the address"))
	}
	if missing, ok := errors.AsType[*altNamesError](failed); ok {
		expected := listNames(slices.Concat(missing.expected.DNSNames, missing.expected.URIs))
		return fmt.Sprintf("the certificate is for %s, but tls_sans has %s: add its name", listNames(namesOf(missing.leaf)), expected)
	}
	return failed.Err.Error() + "; replace the certificate"
}

// Transport returns next with [Verification.Explain] applied to its errors.
func (v Verification) Transport(next http.RoundTripper) http.RoundTripper { return explaining{v, next} }

type explaining struct {
	verification Verification
	next         http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t explaining) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	return response, t.verification.Explain(err)
}

// CloseIdleConnections serves [http.Client.CloseIdleConnections].
func (t explaining) CloseIdleConnections() {
	if pool, ok := t.next.(interface{ CloseIdleConnections() }); ok {
		pool.CloseIdleConnections()
	}
}

// Refusal returns the error within err that [Verification.Explain] has written, or nil. Its text has no secret
// and no data of a request, so it can be a request's reason.
func Refusal(err error) error {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r
	}
	return nil
}

// refusal is an error that Explain has rewritten.
type refusal struct {
	text  string
	cause error
}

func (r *refusal) Error() string { return r.text }
func (r *refusal) Unwrap() error { return r.cause }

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

// listedBytes is the length after which listNames only counts names, so that a reason has room for the fix.
const listedBytes = 40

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
