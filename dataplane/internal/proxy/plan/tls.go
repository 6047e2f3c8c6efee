package plan

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"fmt"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/base/pemdata"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// cachedTLSSessions is the number of sessions that one UpstreamTLS keeps for resumption.
const cachedTLSSessions = 64

// UpstreamTLS holds the TLS client settings for a service's targets.
type UpstreamTLS struct {
	// ID identifies the settings: it differs whenever they do.
	ID     string
	config *tls.Config
	// verify enables verification of the server certificate.
	// roots holds the trusted CAs; nil means those that defaultRoots returns.
	// depth is the maximum chain depth, or nil for no limit.
	verify       bool
	roots        *x509.CertPool
	defaultRoots func() *x509.CertPool
	depth        *int
	// serverName and sans are the service's tls_server_name and tls_sans.
	serverName string
	sans       tlsclient.AltNames
	// names are those of one call. See WithNames.
	names ServerNames
	// alwaysVerify prevents plugins from disabling verification.
	alwaysVerify bool
	// advice names the fields that resolve a refused certificate.
	advice tlsclient.Verification
}

// Config returns a new TLS client config for a server name.
func (u *UpstreamTLS) Config(serverName string) *tls.Config {
	names := u.names
	names.Sent = serverName
	c := u.config.Clone()
	c.ServerName = serverName
	c.VerifyConnection = u.verification().Checking(func(state *tls.ConnectionState) error { return u.identity(names).Verify(state) })
	return c
}

// TLSOverrideKey returns a key that identifies a plugin's overrides of the TLS settings, or "" if there
// are none.
func TLSOverrideKey(up *pdk.Upstream) string {
	if up.TLSVerify == nil && up.TLSVerifyDepth == nil && up.TLSCertificate == nil && up.TLSRoots == nil {
		return ""
	}

	key := sha256.New()
	if up.TLSVerify != nil {
		_, _ = fmt.Fprintf(key, " verify %v", *up.TLSVerify)
	}
	if up.TLSVerifyDepth != nil {
		_, _ = fmt.Fprintf(key, " depth %d", *up.TLSVerifyDepth)
	}
	if up.TLSCertificate != nil {
		_, _ = fmt.Fprintf(key, " client %s", up.TLSCertificate.Certificate)
	}

	_, _ = fmt.Fprintf(key, " roots %v", up.TLSRoots != nil)
	for _, ca := range up.TLSRoots {
		_, _ = fmt.Fprintf(key, " ca %s", ca.Raw)
	}
	return hex.EncodeToString(key.Sum(nil))
}

// WithOverrides returns u with a plugin's overrides of the TLS settings applied.
func (u *UpstreamTLS) WithOverrides(up *pdk.Upstream) *UpstreamTLS {
	key := TLSOverrideKey(up)
	if u == nil || key == "" {
		return u
	}

	if up.TLSCertificate != nil {
		u = u.WithClientCertificate(&balancer.ClientCertificate{Pair: *up.TLSCertificate})
	}

	out := *u
	if up.TLSVerify != nil {
		out.verify = *up.TLSVerify || u.alwaysVerify
		out.advice.Field = "the plugin's https_verify"
		out.advice.Off = ""
	}
	if up.TLSVerifyDepth != nil {
		out.depth = new(*up.TLSVerifyDepth)
	}

	if up.TLSRoots != nil {
		out.roots = x509.NewCertPool()
		for _, ca := range up.TLSRoots {
			out.roots.AddCert(ca)
		}
	}
	out.ID = u.ID + " " + key
	return &out
}

// WithClientCertificate returns u with the given client certificate, for a service that has none of its own. It returns
// u unchanged if client is nil.
func (u *UpstreamTLS) WithClientCertificate(client *balancer.ClientCertificate) *UpstreamTLS {
	if u == nil || client == nil {
		return u
	}
	out := *u
	out.ID = u.ID + " " + client.ID
	out.config = u.config.Clone()
	out.config.ClientSessionCache = tls.NewLRUClientSessionCache(cachedTLSSessions) // a resumed session would keep the other certificate's identity
	client.ApplyTo(out.config)
	return &out
}

func isTLSScheme(scheme string) bool {
	return scheme == "https" || scheme == "grpcs" || scheme == "tls"
}

// upstreamTLS builds a service's TLS settings. It returns nil for plaintext protocols.
func (b *Builder) upstreamTLS(p *Plan, s *entity.Service) (*UpstreamTLS, error) {
	if !isTLSScheme(s.Scheme()) {
		return nil, nil
	}

	c := tlsclient.Config()
	c.ClientSessionCache = tls.NewLRUClientSessionCache(cachedTLSSessions)
	id := sha256.New()

	verify := b.options.VerifyUpstreams
	if s.TLSVerify != nil {
		verify = *s.TLSVerify
	}
	verify = verify || b.options.AlwaysVerify
	_, _ = fmt.Fprintf(id, "%v", verify)

	var roots *x509.CertPool
	if len(s.CACertificates) > 0 {
		roots = x509.NewCertPool()
		for _, ca := range s.CACertificates {
			e := getEntity[entity.CACertificate](p, "ca_certificates", ca)
			if e == nil {
				// As in Kong, the Admin API accepts ids of CAs that do not exist. Such an id adds no
				// trust, and is not an error.
				_, _ = fmt.Fprintf(id, " no ca %s", ca)
				continue
			}
			if !roots.AppendCertsFromPEM(pemdata.Bytes(e.Cert)) {
				return nil, fmt.Errorf("ca_certificates: no usable certificate %s", ca)
			}
			_, _ = fmt.Fprintf(id, " ca %s %s", ca, e.CertDigest)
		}
	}

	u := &UpstreamTLS{
		config:       c,
		verify:       verify,
		roots:        roots,
		defaultRoots: b.options.TrustedRoots,
		depth:        cmp.Or(s.TLSVerifyDepth, b.options.VerifyDepth),
		serverName:   s.TLSServerName,
		alwaysVerify: b.options.AlwaysVerify,
		advice:       adviceFor(s),
	}
	if s.TLSSANs != nil {
		u.sans = tlsclient.AltNames(*s.TLSSANs)
	}
	if u.depth != nil {
		_, _ = fmt.Fprintf(id, " depth %d", *u.depth)
	}
	_, _ = fmt.Fprintf(id, " names %q %q advice %v", u.serverName, u.sans, u.advice) // a pool's errors have the advice

	client := b.options.ClientCertificate
	if s.ClientCertificate != nil {
		var err error
		if client, err = clientCertificate(p, s.ClientCertificate.ID); err != nil {
			return nil, err
		}
	}
	if client != nil {
		client.ApplyTo(c)
		_, _ = fmt.Fprintf(id, " client %s", client.ID)
	}

	u.ID = hex.EncodeToString(id.Sum(nil)[:16])
	return u, nil
}
