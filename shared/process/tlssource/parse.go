package tlssource

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/base/pemdata"
	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

const trustedSetting = "lua_ssl_trusted_certificate"

// Pairs returns the certificates of one setting with the keys of another, or none if both are unset. The
// expiry of their whole chains is reported.
func (f *Files) Pairs(certSetting, keySetting string) ([]tls.Certificate, error) {
	pairs, chains, err := f.readPairs(certSetting, keySetting)
	f.report(certSetting, chains...)
	return pairs, err
}

func (f *Files) readPairs(certSetting, keySetting string) ([]tls.Certificate, []*x509.Certificate, error) {
	certs, err := f.Read(certSetting)
	if err != nil {
		return nil, nil, err
	}

	keys, err := f.Read(keySetting)
	if err != nil {
		return nil, nil, err
	}
	if len(certs) != len(keys) {
		return nil, nil, fmt.Errorf("%s: has %d entries and %s has %d", certSetting, len(certs), keySetting, len(keys))
	}

	pairs := make([]tls.Certificate, len(certs))
	for i := range certs {
		if pairs[i], err = pemdata.KeyPair(certs[i], keys[i]); err != nil {
			return nil, nil, fmt.Errorf("%s: read certificate %d with %s: %w", certSetting, i+1, keySetting, err)
		}
	}
	return pairs, parseCertificates(certs), nil
}

// CAs returns the CAs of a setting, or nil if it is unset.
func (f *Files) CAs(setting string) (*x509.CertPool, error) {
	cas, err := f.readCAs(setting)
	f.reportBundle(setting, cas)
	return poolOf(cas), err
}

func (f *Files) readCAs(setting string) ([]*x509.Certificate, error) {
	parts, err := f.Read(setting)
	cas := parseCertificates(parts)
	if len(parts) > 0 && len(cas) == 0 {
		return nil, fmt.Errorf("%s: no certificate found", setting)
	}
	return cas, err
}

func poolOf(cas []*x509.Certificate) *x509.CertPool {
	if len(cas) == 0 {
		return nil
	}
	pool := x509.NewCertPool()
	for _, ca := range cas {
		pool.AddCert(ca)
	}
	return pool
}

// ClientCAs follows the CAs and revocation lists that verify the clients of servers, according to the
// directives of s. Call it before the code that loads them, so that a change in between is noticed.
func (f *Files) ClientCAs(s *settings.Settings, servers ...settings.Server) error {
	for _, server := range servers {
		block := s.Server(server)
		if len(block.Listeners) == 0 {
			continue
		}
		for _, file := range []settings.PEMFile{block.Clients.CAs, block.Clients.Trusted, block.Clients.CRL} {
			parts, err := f.record(file.Setting, func() ([][]byte, error) { return asList(file.Read()) })
			if err != nil {
				return err
			}
			f.reportBundle(file.Setting, parseCertificates(parts))
		}
	}
	return nil
}

// trustedRoots follows the files of [settings.Settings.TrustedRoots], and returns those CAs.
func (f *Files) trustedRoots() (*x509.CertPool, error) {
	if _, err := f.CAs(trustedSetting); err != nil {
		return nil, err
	}
	return f.settings.TrustedRoots()
}

// ClusterRoots follows the files of [settings.Settings.ClusterRoots], and returns those CAs.
func (f *Files) ClusterRoots() (*x509.CertPool, error) {
	if _, err := f.CAs(trustedSetting); err != nil {
		return nil, err
	}
	return f.settings.ClusterRoots()
}

// FollowTrustedRoots follows lua_ssl_trusted_certificate. The function that it returns gives the current
// CAs, or nil for the system CAs. The plugin API hands out a pool that cannot change, so every change is
// also reported as needing a restart. The argument fixed names the users of that pool in the report.
func (s *Set) FollowTrustedRoots(fixed string) (func() *x509.CertPool, error) {
	return s.followRoots(trustedSetting, fixed, (*Files).trustedRoots)
}

// FollowCAs is like FollowTrustedRoots for another setting. Its CAs are nil if it is unset.
func (s *Set) FollowCAs(setting, fixed string) (func() *x509.CertPool, error) {
	return s.followRoots(setting, fixed, func(f *Files) (*x509.CertPool, error) { return f.CAs(setting) })
}

func (s *Set) followRoots(setting, fixed string, read func(*Files) (*x509.CertPool, error)) (func() *x509.CertPool, error) {
	var current atomic.Pointer[x509.CertPool]
	return current.Load, s.Follow(setting, func(f *Files) error {
		pool, err := read(f)
		if err != nil {
			return err
		}
		current.Store(pool)
		if f.previous != nil && f.previous.digest() != f.digest() {
			return fmt.Errorf("%s: the changed CAs apply to %s only after a restart", setting, fixed)
		}
		return nil
	})
}

// ClusterIdentity returns the identity of cluster_cert, which must be set. With checkNames, it applies
// cluster_allowed_common_names. In shared mode no expiry is reported, because the planes ignore it.
func (f *Files) ClusterIdentity(checkNames bool) (*clustertls.Identity, error) {
	pairs, chain, err := f.readPairs("cluster_cert", "cluster_cert_key")
	if err != nil {
		return nil, err
	}
	if len(pairs) == 0 {
		return nil, errors.New("cluster_cert: must be set")
	}

	mode, _ := f.settings.ClusterMTLS()
	id := &clustertls.Identity{Mode: clustertls.Mode(mode), Certificate: pairs[0]}
	if id.Mode == clustertls.Shared {
		return id, nil
	}

	f.report("cluster_cert", chain...)
	cas, err := f.readCAs("cluster_ca_cert")
	if err != nil {
		return nil, err
	}
	id.Authorities = poolOf(cas)
	// During a rotation, a new CA in the bundle must not hide the expiry of the one that is still in use.
	if issuers := issuersOf(chain, cas); len(issuers) > 0 {
		cas = issuers
	}
	f.reportBundle("cluster_ca_cert", cas)

	if id.Authorities == nil && f.settings.Plane() == settings.ControlPlane {
		return nil, errors.New("cluster_ca_cert: must be set when cluster_mtls is pki")
	}
	if id.Authorities == nil { // as in Kong
		if id.Authorities, err = f.ClusterRoots(); err != nil {
			return nil, err
		}
	}

	if checkNames {
		if err := id.AllowCommonNames(f.settings.List("cluster_allowed_common_names")); err != nil {
			return nil, fmt.Errorf("cluster_cert: %w", err)
		}
	}
	return id, nil
}

// issuersOf returns those of cas that signed a certificate of chain.
func issuersOf(chain, cas []*x509.Certificate) (issuers []*x509.Certificate) {
	for _, ca := range cas {
		if slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return c.CheckSignatureFrom(ca) == nil }) {
			issuers = append(issuers, ca)
		}
	}
	return issuers
}

// parseCertificates skips what Go cannot parse, as x509.CertPool does: bundles contain such old certificates.
func parseCertificates(parts [][]byte) (list []*x509.Certificate) {
	for _, text := range parts {
		for block, rest := pem.Decode(pemdata.Bytes(text)); block != nil; block, rest = pem.Decode(rest) {
			if c, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
				list = append(list, c)
			}
		}
	}
	return list
}

func (f *Files) report(setting string, certificates ...*x509.Certificate) {
	for _, c := range certificates {
		f.certificates = append(f.certificates, StatusOf(setting, c))
	}
}

// reportBundle reports the CA that expires last, because bundles keep CAs that have been replaced.
func (f *Files) reportBundle(setting string, cas []*x509.Certificate) {
	if len(cas) > 0 {
		f.report(setting, slices.MaxFunc(cas, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }))
	}
}
