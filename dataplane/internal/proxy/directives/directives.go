// Package directives holds the nginx directives that the proxy applies, which can change while the node runs.
package directives

import (
	"net/netip"
	"strings"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/process/serverblock"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// Set has the nginx directives that the proxy applies. They must not change once set.
type Set struct {
	Requests, Streams settings.ServerBlock
	// Headers are Requests.AddHeaders, compiled.
	Headers serverblock.Headers

	// Current.Store fills in these indexes.
	requestAccess, streamAccess accessList
	realIPFrom                  Proxies
}

// Default returns nginx's defaults.
func Default() *Set {
	b := settings.ServerBlock{Proxy: settings.DefaultUpstreams(), GRPC: settings.DefaultUpstreams()}
	return &Set{Requests: b, Streams: b}
}

// Current holds the Set that is in force. It is safe for concurrent use.
type Current struct{ set atomic.Pointer[Set] }

// Load returns the Set.
func (c *Current) Load() *Set { return c.set.Load() }

// Store replaces the Set.
func (c *Current) Store(s *Set) {
	indexed := *s
	indexed.requestAccess = newAccessList(s.Requests.Access)
	indexed.streamAccess = newAccessList(s.Streams.Access)
	indexed.realIPFrom = realIPProxies(s.Requests.RealIP.From)
	c.set.Store(&indexed)
}

// RealIPFrom returns the proxies that may name a request's client address.
func (c *Current) RealIPFrom() *Proxies { return &c.Load().realIPFrom }

// Upstreams returns the directives for the protocol of the service.
func (c *Current) Upstreams(x *pdk.Exchange) *settings.Upstreams {
	b := &c.Load().Requests
	if strings.HasPrefix(x.Upstream.Scheme, "grpc") {
		return &b.GRPC
	}
	return &b.Proxy
}

// DeniesRequest reports whether the allow and deny rules of proxy_listen refuse the client.
func (c *Current) DeniesRequest(q *pdk.Request) bool {
	l := &c.Load().requestAccess
	return len(l.rules) > 0 && l.deniesClient(q)
}

// DeniesStream is DeniesRequest for the rules of stream_listen.
func (c *Current) DeniesStream(q *pdk.Request) bool {
	l := &c.Load().streamAccess
	return len(l.rules) > 0 && l.deniesClient(q)
}

// deniesClient checks a request's client. One on a Unix socket, recognized by port 0, has the zero address.
func (l *accessList) deniesClient(q *pdk.Request) bool {
	if q.Peer.Port() == 0 && q.Client == q.Peer && !q.IsClientDisputed() {
		return l.denies(netip.Addr{})
	}
	_, refused := q.RefusedClient(func(a netip.Addr) bool { return !l.denies(a) })
	return refused
}
