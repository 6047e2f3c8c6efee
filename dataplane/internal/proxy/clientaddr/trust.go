package clientaddr

import (
	"net/netip"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/directives"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routefilter"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/process/serverblock"
)

// trust holds the networks that may describe a request's client.
type trust struct {
	// forwarders is trusted_ips. The proxies in addressOnly, set_real_ip_from, may name only the address.
	forwarders, addressOnly *directives.Proxies
	// catchAll is set if 0.0.0.0/0 and ::/0 count.
	catchAll bool
}

func (t *trust) mayForward(a netip.Addr) bool { return t.forwarders.Contains(a, t.catchAll) }

func (t *trust) mayNameAddress(a netip.Addr) bool {
	return t.addressOnly.Contains(a.WithZone(""), t.catchAll)
}

func (t *trust) mayNameClient(a netip.Addr) bool { return t.mayNameAddress(a) || t.mayForward(a) }

// identifyClient decides who has written the request's headers and whether they are trusted. It sets Client,
// ViaTCPProxy and Trusted, on which everything else that reads forwarded headers relies.
func (r *Resolver) identifyClient(q *pdk.Request) {
	if !q.Client.IsValid() {
		q.Client = q.Peer
	}

	t := trust{forwarders: &r.TrustedIPs, addressOnly: r.Directives.RealIPFrom(), catchAll: true}
	peer := q.Peer.Addr()
	q.Trusted = t.mayForward(peer)

	if q.Peer.Port() == 0 { // a Unix socket
		peer = netip.Addr{}
		q.Trusted = q.Trusted || r.TrustUnix
	}
	if !q.Trusted && !t.mayNameAddress(peer) {
		return
	}

	if q.ProxyHeader != nil && !r.TrustProxiedHeaders && !q.IsStream() {
		routefilter.TrustProxyHeader(q)
		source := q.ProxyHeader.Source
		t.catchAll = false // 0.0.0.0/0 stands for load balancers with unknown addresses, not for their clients
		q.Trusted = t.mayForward(source.Addr())
		if !t.mayNameClient(source.Addr()) {
			return
		}
	}

	switch {
	case q.IsClientDisputed(): // a subrequest has its parent's client
	case r.RealIPHeader == "":
		guessClient(q, t)
	case !strings.EqualFold(r.RealIPHeader, "proxy_protocol"):
		var values [8]string
		q.Client = serverblock.RealIP(q.Client, q.Header.Values(values[:0], r.RealIPHeader), r.RealIPRecursive, t.mayNameClient)
	}
}
