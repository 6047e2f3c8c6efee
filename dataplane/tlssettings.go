package dataplane

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/process/tlssource"
)

// followUpstreamTLS sets d.roots, d.upstreamRoots and d.upstreamCert.
func (d *DataPlane) followUpstreamTLS() (err error) {
	if d.roots, err = d.tls.FollowTrustedRoots("plugins, filters and vaults"); err != nil {
		return err
	}

	const name = "nginx_proxy_proxy_ssl_trusted_certificate"
	var own atomic.Pointer[x509.CertPool]
	err = d.tls.Follow(name, func(f *tlssource.Files) error {
		pool, err := f.CAs(name)
		if err == nil {
			own.Store(pool)
		}
		return err
	})
	if err != nil {
		return err
	}

	d.upstreamRoots = d.roots
	if own.Load() != nil {
		d.upstreamRoots = own.Load
	}

	if !d.s.Bool("client_ssl") {
		return nil
	}

	d.upstreamCert = &balancer.ClientCertificate{ID: "client_ssl"}
	return d.tls.Follow("client_ssl_cert", d.loadClientCertificate)
}

// followPluginRoots sets d.pluginRoots. Kong puts the directive in the proxy's server block, where it replaces
// lua_ssl_trusted_certificate for the sockets that plugins open.
func (d *DataPlane) followPluginRoots() error {
	own, err := d.tls.FollowCAs("nginx_proxy_lua_ssl_trusted_certificate", "plugins")
	if err != nil {
		return err
	}

	d.pluginRoots = cmp.Or(own(), d.roots())
	return nil
}

// followConnectProxyRoots sets d.connectProxyRoots.
func (d *DataPlane) followConnectProxyRoots() error {
	if !d.s.Bool("cluster_use_proxy") {
		return nil
	}
	return d.tls.Follow("proxy_server", func(f *tlssource.Files) error {
		pool, err := f.ClusterRoots()
		if err == nil {
			d.connectProxyRoots.Store(pool)
		}
		return err
	})
}

func (d *DataPlane) loadClientCertificate(f *tlssource.Files) error {
	pairs, err := f.Pairs("client_ssl_cert", "client_ssl_cert_key")
	if err != nil {
		return err
	}
	if len(pairs) == 0 {
		return errors.New("client_ssl needs client_ssl_cert and client_ssl_cert_key")
	}
	d.upstreamCert.Renew(&pairs[0])
	return nil
}

// followServerTLS gives d.server its default certificates and its session ticket key.
func (d *DataPlane) followServerTLS() error {
	follow := d.tls.Follow
	if !d.s.Bool("ssl_cert_watch") {
		follow = d.tls.LoadOnReload
	}
	if err := follow("ssl_cert", d.loadDefaultCertificates); err != nil {
		return err
	}
	return d.tls.Follow(ticketKeySetting, func(f *tlssource.Files) error {
		key, err := ticketKey(d.s, f)
		if key != nil {
			d.server.SetTicketKey(*key)
		}
		return err
	})
}

// loadDefaultCertificates sets the certificates for server names without an SNI entity: ssl_cert, or
// else ones that are generated once and kept in the prefix.
func (d *DataPlane) loadDefaultCertificates(f *tlssource.Files) error {
	pairs, err := f.Pairs("ssl_cert", "ssl_cert_key")
	if err != nil {
		return err
	}
	if len(pairs) == 0 {
		if pairs, err = clustertls.ServerPairs(nil, nil, filepath.Join(d.s.Path("prefix"), "ssl"), "default"); err != nil {
			return fmt.Errorf("ssl_cert: %w", err)
		}
	}
	d.server.SetCertificates(pairs)
	return nil
}
