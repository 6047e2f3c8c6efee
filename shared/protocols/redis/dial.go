package redis

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
)

// dialer connects to the servers, Sentinels and Cluster nodes of one config.
type dialer struct {
	*Config
	roots *x509.CertPool
}

func (d dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, d.timeout(d.ConnectTimeout))
	defer cancel()

	name, fallback := d.serverNames(address)
	if d.Socket != "" {
		network = "unix"
		address = strings.TrimPrefix(d.Socket, "unix:")
	}
	if !d.SSL {
		return dial.Context(ctx, network, address)
	}

	verification := tlsclient.ByField("redis.ssl_verify", d.SSLVerify)
	verification.NameField = "redis.server_name"
	handshake := func(name string) (net.Conn, error) {
		plain, err := dial.Context(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return tlsclient.Handshake(ctx, plain, verification.Config(name, d.roots))
	}

	conn, err := handshake(name)
	if _, wrongName := errors.AsType[x509.HostnameError](err); wrongName && fallback != "" {
		return handshake(fallback)
	}
	return conn, err
}

// serverNames returns the name to verify a server's certificate against, and an optional fallback name.
func (d dialer) serverNames(address string) (name, fallback string) {
	host, _, _ := net.SplitHostPort(address) // go-redis always passes host:port
	configured := d.addresses()
	first, _, _ := net.SplitHostPort(configured[0])
	switch {
	case len(d.SentinelNodes) > 0 && d.ServerName != "" && slices.Contains(configured, address):
		fallback = host // server_name may apply only to the master
	case d.ServerName == "" && net.ParseIP(host) != nil && net.ParseIP(first) == nil:
		fallback = first // Sentinels or a Cluster behind one DNS name announce their servers by IP
	}
	return cmp.Or(d.ServerName, host), fallback
}
