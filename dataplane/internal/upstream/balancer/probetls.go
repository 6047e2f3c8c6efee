package balancer

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"slices"

	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// ServiceTLS says how a service verifies the targets of its upstream. A probe accepts a certificate that one service accepts.
type ServiceTLS struct {
	// ID differs whenever the settings do.
	ID string
	// ServerName is the SNI of the service's requests; "" means the target's name.
	ServerName string
	// CAs is for tlsclient.Verification.
	CAs string
	// Identity returns what identifies a target with this name.
	Identity func(target string) tlsclient.Identity
}

// defaultService stands in for the services of an upstream that has none with TLS. roots may be nil.
func defaultService(host string, roots func() *x509.CertPool) ServiceTLS {
	return ServiceTLS{Identity: func(target string) tlsclient.Identity {
		id := tlsclient.Identity{Names: []string{target, host}}
		if roots != nil {
			id.Roots = roots()
		}
		return id
	}}
}

// ProbesVerify reports whether an upstream has active checks that verify certificates.
func ProbesVerify(u *entity.Upstream) bool {
	c := &u.HealthChecks.Active
	return hasActiveChecks(u) && c.HTTPSVerifyCertificate && (c.Type == "https" || c.Type == "grpcs")
}

// config returns the TLS config for a probe of the named target.
func (p *prober) config(c *entity.ActiveCheck, target string) *tls.Config {
	first := p.services[0]
	config := p.tls.Clone()
	config.ServerName = cmp.Or(c.HTTPSSNI, first.ServerName, target)

	verification := tlsclient.Verification{Skip: !c.HTTPSVerifyCertificate, Field: "https_verify_certificate", NameField: "https_sni", CAs: first.CAs}
	config.VerifyConnection = verification.Checking(func(state *tls.ConnectionState) (err error) {
		for _, service := range slices.Backward(p.services) { // so that the error is that of the first
			id := service.Identity(target)
			if c.HTTPSSNI != "" {
				id.Names = []string{c.HTTPSSNI}
			}
			if err = id.Verify(state); err == nil {
				return nil
			}
		}
		return err
	})
	return config
}
