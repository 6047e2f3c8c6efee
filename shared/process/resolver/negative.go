package resolver

import (
	"sync"
	"time"

	"github.com/miekg/dns"
)

// negativeTTL collects the TTLs of negative caching (RFC 2308) during a lookup. The shortest counts, because the name
// may appear in any search domain. Consul's is 0, for example, and the root zone's is a day.
type negativeTTL struct {
	mu sync.Mutex
	// shortest is at least minRefresh, or 0 if no response had an SOA record. It is read after the lookup's queries have ended.
	shortest time.Duration
}

// note records the negative TTL of a response. Only a negative response has an SOA record in its authority section.
func (n *negativeTTL) note(m *dns.Msg) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for _, rr := range m.Ns {
		soa, ok := rr.(*dns.SOA)
		if !ok {
			continue
		}
		ttl := max(time.Duration(min(soa.Hdr.Ttl, soa.Minttl))*time.Second, minRefresh)
		if n.shortest == 0 || ttl < n.shortest {
			n.shortest = ttl
		}
	}
}

// A backend's name is missing until its container starts, so these are short. Each costs a few queries for a name that stays missing.
const (
	// maxNegativeTTL bounds a zone's negative TTL. Docker passes an unknown name to the host's servers, whose zone says a day.
	maxNegativeTTL = 5 * time.Second
	// unstatedNegativeTTL is for a response without an SOA record, as from dnsmasq.
	unstatedNegativeTTL = 2 * time.Second
)

// notFoundTTL returns how long to cache the outcome of a lookup that found no records.
func (r *Resolver) notFoundTTL(o searchResult) time.Duration {
	switch {
	case !r.followsSOA:
		return r.o.NotFoundTTL
	case o.negativeTTL == 0:
		return unstatedNegativeTTL
	}
	return min(o.negativeTTL, maxNegativeTTL)
}
