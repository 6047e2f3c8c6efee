package dataplane

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/shared/settings"
)

// clientAuth reads what clients have to show, from the settings that Kong passes to nginx.
func clientAuth(s *settings.Settings) (tls.ClientAuthType, *x509.CertPool, error) {
	const verify, authorities = "nginx_proxy_ssl_verify_client", "nginx_proxy_ssl_client_certificate"
	pool, err := authoritiesIn(s, authorities)
	if err != nil {
		return 0, nil, err
	}
	auth := map[string]tls.ClientAuthType{
		"off": tls.NoClientCert, "optional_no_ca": tls.RequestClientCert, "optional": tls.VerifyClientCertIfGiven, "on": tls.RequireAndVerifyClientCert,
	}[s.String(verify)]
	if auth >= tls.VerifyClientCertIfGiven && pool == nil {
		return 0, nil, fmt.Errorf("%s: %w", authorities, errors.New("is required with "+verify+"="+s.String(verify)))
	}
	return auth, pool, nil
}

// authoritiesIn reads those that a setting names, nil when it is unset.
func authoritiesIn(s *settings.Settings, name string) (*x509.CertPool, error) {
	text, err := s.PEM(name)
	if text == nil || err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s: no certificate found", name)
	}
	return pool, nil
}
