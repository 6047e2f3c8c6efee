package dataplane

import (
	"crypto/x509"
	"fmt"
	"net/netip"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pemdata"
	"github.com/sluice-gateway/sluice/shared/serverblock"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// listenerPolicies are the nginx directives of the node's listeners.
type listenerPolicies struct{ proxy, stream, status *serverblock.Policy }

func (d *DataPlane) readPolicies(s *settings.Settings) (p listenerPolicies, err error) {
	if p.proxy, err = serverblock.NewPolicy(s, settings.ProxyServer, d.log); err != nil {
		return p, err
	}
	if p.stream, err = serverblock.NewPolicy(s, settings.StreamServer, d.log); err != nil {
		return p, err
	}
	p.status, err = serverblock.NewPolicy(s, settings.StatusServer, d.log)
	return p, err
}

func (p listenerPolicies) directives() *proxy.Directives {
	return &proxy.Directives{Requests: *p.proxy.ServerBlock, Streams: *p.stream.ServerBlock, Headers: p.proxy.Headers}
}

// reloadDirectives rereads the nginx directives and the files that they name. On error, all listeners
// keep their current directives.
func (d *DataPlane) reloadDirectives() error {
	s, err := d.s.Reread()
	if err != nil {
		return err
	}
	p, err := d.readPolicies(s)
	if err != nil {
		return err
	}
	d.proxy.SetDirectives(p.directives())
	d.server.SetClientAuth(p.proxy.ClientAuth, p.stream.ClientAuth)
	d.statusGuard.Store(p.status)
	return nil
}

// realIPPeers returns the IP networks of set_real_ip_from and trusted_ips.
func realIPPeers(p *serverblock.Policy) (out []netip.Prefix) {
	for _, n := range p.RealIP.From {
		if !n.Unix {
			out = append(out, n.Prefix)
		}
	}
	return out
}

// loadCAs returns the CA certificates of a setting, or nil if it is unset.
func loadCAs(s *settings.Settings, name string) (*x509.CertPool, error) {
	text, err := s.PEM(name)
	if text == nil || err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pemdata.Bytes(text)) {
		return nil, fmt.Errorf("%s: no certificate found", name)
	}
	return pool, nil
}
