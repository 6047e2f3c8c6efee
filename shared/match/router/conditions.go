package router

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/ipset"
	"github.com/sluice-gateway/sluice/shared/match/literal"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// conditions are a route's match criteria other than host and path.
type conditions struct {
	methods      []string
	headers      []headerCondition
	snis         []string                // lowercase, without a trailing dot
	sniFilter    *literal.Filter[string] // of snis, or nil without any
	sources      endpoints
	destinations endpoints
	// protocols is set for stream routes and in the expressions flavor; 0 matches any.
	protocols protocolSet
	// traditional is set for router_flavor = traditional. In that flavor, the port of a route's host is
	// compared with the Host header only.
	traditional bool
}

// protocolSet is a bit set of connection protocols.
type protocolSet uint8

const (
	overHTTP protocolSet = 1 << iota
	overHTTPS
	overTCP
	overTLS
	overUDP
)

type headerCondition struct {
	name    expression.HeaderName
	values  []string // lowercase and sorted
	regexes []*schema.Regex
}

// endpoints holds the address ranges of a route's sources or destinations by port. Port 0 stands for any.
type endpoints map[int]*endpointRanges

type endpointRanges struct {
	set ipset.Set
	// anyAddress is set if an endpoint has only the port.
	anyAddress bool
}

// matches reports whether q has the port that the entry's host requires, and meets all conditions other
// than headers.
func (c *conditions) matches(q *Request, e *entry) bool {
	secure := q.Protocol == "https"
	if e.port != 0 && !c.portMatches(q, e, secure) {
		return false
	}
	if c.traditional && len(c.snis) > 0 && e.ignoresSNI != (q.Protocol == "http") {
		return false
	}
	return c.protocolMatches(q) && c.methodMatches(q) && c.sniMatches(q) && c.sourceMatches(q) && c.destinationMatches(q)
}

func (c *conditions) protocolMatches(q *Request) bool {
	return c.protocols == 0 || c.protocols&protocolOf(q.Protocol) != 0
}

func (c *conditions) methodMatches(q *Request) bool {
	return len(c.methods) == 0 || slices.Contains(c.methods, q.Method)
}

func (c *conditions) sniMatches(q *Request) bool {
	return len(c.snis) == 0 || !q.checksSNI() || matchSNI(c.sniFilter, q.SNI)
}

func (c *conditions) sourceMatches(q *Request) bool {
	return len(c.sources) == 0 || matchEndpoint(c.sources, q.Source)
}

func (c *conditions) destinationMatches(q *Request) bool {
	// As in expressions, net.dst.port is the port of the Host header if it has one.
	return len(c.destinations) == 0 || matchEndpoint(c.destinations, netip.AddrPortFrom(q.Destination.Addr(), uint16(q.Port)))
}

func protocolOf(name string) protocolSet {
	switch name {
	case "https":
		return overHTTPS
	case "tcp":
		return overTCP
	case "tls":
		return overTLS
	case "udp":
		return overUDP
	}
	return overHTTP
}

// portMatches reports whether the request has the port of the entry's host. In the traditional flavor,
// a wildcard host assumes the scheme's default port if the Host header has none.
func (c *conditions) portMatches(q *Request, e *entry, secure bool) bool {
	port := q.Port
	if c.traditional {
		port = q.HostPort
		if port == 0 && e.hostKind != hostExact {
			port = 80
			if secure {
				port = 443
			}
		}
	}
	return port == int(e.port)
}

func (h *headerCondition) matches(q *Request) (ok bool, undecided error) {
	if q.Header == nil {
		return false, nil
	}

	name := h.name.In(q.Header)
	fields := q.Header.Fields()
	for i := range fields {
		if !pdk.EqualFold(fields[i].Name, name) {
			continue
		}
		if h.hasValue(q, fields[i].Value) {
			return true, nil
		}

		for _, regex := range h.regexes {
			if ok, err := regex.Test(q.Lower(fields[i].Value), &q.budget); ok {
				return true, nil
			} else if err != nil {
				undecided = err
			}
		}
	}

	return false, undecided
}

func (h *headerCondition) hasValue(q *Request, value string) bool {
	if len(h.values) == 1 {
		return equalLower(value, h.values[0])
	}
	_, found := slices.BinarySearch(h.values, q.Lower(value))
	return found
}

// equalLower reports whether s equals the lowercase string want, ignoring ASCII case.
func equalLower(s, want string) bool {
	if len(s) != len(want) {
		return false
	}
	for i := 0; i < len(s); i++ {
		c := s[i]
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != want[i] {
			return false
		}
	}
	return true
}

func trimTrailingDot(name string) string { return strings.TrimSuffix(name, ".") }

func matchSNI(snis *literal.Filter[string], name string) bool {
	name = trimTrailingDot(name)
	if name == "" {
		return false
	}

	return snis.ContainsFunc(name, func(s string) bool {
		switch n := len(s) - 1; {
		case s[0] == '*':
			return len(name) >= n && equalLower(name[len(name)-n:], s[1:])
		case s[n] == '*':
			return len(name) >= n && equalLower(name[:n], s[:n])
		}
		return equalLower(name, s)
	})
}

func matchEndpoint(byPort endpoints, a netip.AddrPort) bool {
	return byPort[0].contains(a.Addr()) || byPort[int(a.Port())].contains(a.Addr())
}

func (r *endpointRanges) contains(a netip.Addr) bool {
	return r != nil && (r.anyAddress || r.set.Contains(a.Unmap()))
}
