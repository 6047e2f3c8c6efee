package diagnose

import (
	"cmp"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/clientaddr"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	limitedProxyLifetime = 5 * time.Minute
	// limitedProxyInterval is the shortest time between two writes of a slot.
	limitedProxyInterval = 10 * time.Second
)

// LimitedProxy is a peer whose forwarded client address was ignored, and whose request then got 429 from a plugin
// or reached a plugin that decides by the client's address.
type LimitedProxy struct {
	// Plugin is the ID of the plugin.
	Plugin  string     `json:"plugin"`
	Address netip.Addr `json:"address"`
	// Anonymous means that the request had no consumer or credential.
	Anonymous bool `json:"anonymous"`
	// Rule means that the plugin decides by the client's address or country.
	Rule bool `json:"rule,omitempty"`
	at   time.Time
}

// LimitedProxies holds the latest LimitedProxy of some plugins. It is safe for concurrent use, and the zero value is empty.
type LimitedProxies struct {
	limiters, rules proxySlots
}

// proxySlots is a direct-mapped cache by plugin ID.
type proxySlots [16]atomic.Pointer[LimitedProxy]

func (s *proxySlots) of(id string) *atomic.Pointer[LimitedProxy] {
	return &s[int(id[len(id)-1])%len(s)]
}

// ignoresForwardedClient reports whether a request's peer forwarded a client address that was ignored. It is false
// for public peers, because any client can send the headers.
func ignoresForwardedClient(q *pdk.Request) bool {
	peer := q.Peer.Addr()
	internal := peer.IsPrivate() || peer.IsLoopback()
	if !internal || q.Client.Addr() != peer {
		return false
	}
	forwarded := clientaddr.FirstListItem(cmp.Or(q.Header.Get("X-Forwarded-For"), q.Header.Get("X-Real-IP")))
	return forwarded != "" && forwarded != peer.String()
}

// describeSharedAddress returns a clause for the reason of a plugin's 429 if its client has a proxy's address, or "".
func describeSharedAddress(x *pdk.Exchange) string {
	switch q := &x.Request; {
	case x.Consumer != nil, q.IsClientDisputed(), !ignoresForwardedClient(q):
		return ""
	case q.Trusted:
		return "; the client has its proxy's address, because the header that real_ip_header names gave no other"
	}
	return "; the client has its proxy's address, because that proxy is not in trusted_ips"
}

// record notes the peer of a request that got 429, if its forwarded client address was ignored.
func (l *LimitedProxies) record(x *pdk.Exchange) {
	id := x.Ending.PluginID
	if id == "" {
		return
	}
	slot := l.limiters.of(id)
	if last := slot.Load(); last != nil && x.Done.Sub(last.at) < limitedProxyInterval {
		return
	}
	if ignoresForwardedClient(&x.Request) {
		slot.Store(&LimitedProxy{Plugin: strings.Clone(id), Address: x.Request.Peer.Addr(), Anonymous: x.CallerKey() == "", at: x.Done})
	}
}

// RecordRule is like record, for a request that reaches a plugin which decides by the client's address. A plugin
// keeps its slot while its requests continue, so that the list stays stable when many plugins share a slot.
func (l *LimitedProxies) RecordRule(x *pdk.Exchange, id string) {
	if id == "" || x.Request.Client.Addr() != x.Request.Peer.Addr() {
		return
	}

	slot := l.rules.of(id)
	if last := slot.Load(); last != nil {
		age := x.Start.Sub(last.at)
		if age < limitedProxyInterval {
			return
		}
		if last.Plugin != id && age < limitedProxyLifetime {
			return
		}
	}

	if ignoresForwardedClient(&x.Request) {
		slot.Store(&LimitedProxy{Plugin: strings.Clone(id), Address: x.Request.Peer.Addr(), Rule: true, at: x.Start})
	}
}

// List returns the entries of the last few minutes.
func (l *LimitedProxies) List() (list []*LimitedProxy) {
	for _, slots := range []*proxySlots{&l.limiters, &l.rules} {
		for i := range slots {
			if p := slots[i].Load(); p != nil && time.Since(p.at) < limitedProxyLifetime {
				list = append(list, p)
			}
		}
	}
	return list
}
