package settings

import (
	"crypto/x509"
	"fmt"
)

const trustedSetting = "lua_ssl_trusted_certificate"

// TrustedRoots returns the system CAs and those in lua_ssl_trusted_certificate, or nil if it adds none.
// They verify upstreams, and the servers that plugins and vaults call.
func (s *Settings) TrustedRoots() (*x509.CertPool, error) { return s.roots(true) }

// ClusterRoots is like TrustedRoots, but has the system CAs only if the setting lists "system". They verify
// the cluster's own servers: the control plane, the proxy in front of it, and the database.
func (s *Settings) ClusterRoots() (*x509.CertPool, error) {
	return s.roots(s.HasSystem(trustedSetting))
}

func (s *Settings) roots(withSystem bool) (*x509.CertPool, error) {
	list, err := s.PEMs(trustedSetting)
	if err != nil {
		return nil, err
	}
	if len(list) == 0 {
		return nil, nil
	}

	pool := x509.NewCertPool()
	if withSystem {
		pool, err = x509.SystemCertPool()
		if err != nil {
			return nil, fmt.Errorf("%s: read the system CAs: %w", trustedSetting, err)
		}
	}

	for _, pem := range list {
		if !pool.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s: a file has no certificate", trustedSetting)
		}
	}
	return pool, nil
}
