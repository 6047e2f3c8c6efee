package router

import (
	"math"
	"math/bits"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// This file states the precedence of routes in each router_flavor as one number, of which the larger wins.

// routeRank holds the inputs to the priority that are the same for all paths of a route without an
// expression.
type routeRank struct {
	// kinds are the kinds of conditions that the route has, such as hosts or methods. Their count is
	// the first precedence rule in all flavors.
	kinds kindSet
	// plainHosts is set when there are hosts and none has a wildcard. wildcardPort is set when a
	// wildcard host has a port.
	plainHosts, wildcardPort bool
	// headers is the number of header names, up to 255.
	headers int
}

// kindSet is a bit set of condition kinds, ordered by their weight in the traditional flavor.
type kindSet uint8

const (
	kindDestinations kindSet = 1 << iota
	kindSources
	// kindSNIs is the only kind that does not apply to every request.
	kindSNIs
	kindMethods
	kindPaths
	kindHeaders
	kindHosts
)

// rankOf returns the rank of a route without an expression.
func rankOf(r *entity.Route) routeRank {
	out := routeRank{headers: min(len(r.Headers), 255), plainHosts: len(r.Hosts) > 0}
	for _, k := range []struct {
		set  bool
		kind kindSet
	}{
		{len(r.Hosts) > 0, kindHosts},
		{len(r.Headers) > 0, kindHeaders},
		{len(r.Paths) > 0, kindPaths},
		{len(r.Methods) > 0, kindMethods},
		{len(r.SNIs) > 0, kindSNIs},
		{len(r.Sources) > 0, kindSources},
		{len(r.Destinations) > 0, kindDestinations},
	} {
		if k.set {
			out.kinds |= k.kind
		}
	}

	for _, h := range r.Hosts {
		if strings.Contains(h, "*") {
			out.plainHosts = false
			out.wildcardPort = out.wildcardPort || strings.Contains(h, ":")
		}
	}
	return out
}

func (r routeRank) kindCount() uint64 { return uint64(bits.OnesCount8(uint8(r.kinds))) }

// priority returns the precedence of a path; larger wins.
func (r routeRank) priority(flavor entity.Flavor, regex bool, regexPriority, length int) uint64 {
	if flavor == entity.Traditional {
		return r.traditionalPriority(regex, regexPriority, length)
	}
	p := r.kindCount()<<61 | uint64(r.headers)<<52
	if r.plainHosts {
		p |= 1 << 60
	}
	if regex {
		return p | 1<<51 | orderedUint32(regexPriority)<<19
	}
	return p | uint64(length)&(1<<19-1)
}

// traditionalPriority returns a path's priority in the traditional flavor. It orders by number of
// condition kinds, the kinds themselves, plain hosts, wildcard hosts with a port, regex paths, header
// count, regex_priority and path length. The length is capped at 2047 bytes.
func (r routeRank) traditionalPriority(regex bool, regexPriority, length int) uint64 {
	p := r.kindCount()<<61 | uint64(r.kinds)<<54 | uint64(r.headers)<<43
	if r.plainHosts {
		p |= 1 << 53
	}
	if r.wildcardPort {
		p |= 1 << 52
	}
	if regex {
		return p | 1<<51 | orderedUint32(regexPriority)<<11
	}
	return p | uint64(min(length, 1<<11-1))
}

// priorityWithoutSNI adjusts a path's priority for plain HTTP requests, which have no SNI. It is used
// in the traditional flavor only. The result ranks below routes that have the same other kinds of
// conditions and no SNIs.
func (r routeRank) priorityWithoutSNI(priority uint64) uint64 {
	if r.kinds == kindSNIs {
		return priority
	}
	return priority - 1<<61 - uint64(kindSNIs+1)<<54
}

// streamPriority returns the priority of a stream route. Routes with SNIs, or with both sources and
// destinations, come first. Ties are broken by the endpointWeight of the sources, and then by that of
// the destinations. The traditional flavor compares the condition kinds first.
func (r routeRank) streamPriority(flavor entity.Flavor, route *entity.Route) uint64 {
	p := endpointWeight(route.Sources)<<4 | endpointWeight(route.Destinations)
	if flavor == entity.Traditional {
		return r.traditionalPriority(false, 0, 0) | p
	}
	if r.hasSNIOrBothEndpoints() {
		p |= 1 << 61
	}
	return p | 1<<46 // above fallback routes
}

// hasSNIOrBothEndpoints reports whether a stream route has SNIs, or both sources and destinations.
func (r routeRank) hasSNIOrBothEndpoints() bool {
	const both = kindSources | kindDestinations
	return r.kinds&kindSNIs != 0 || r.kinds&both == both
}

// endpointWeight ranks sources or destinations: exact address, then port, then CIDR range.
func endpointWeight(list []entity.Endpoint) (w uint64) {
	for _, e := range list {
		switch {
		case strings.Contains(e.IP, "/"):
			w |= 1
		case e.IP != "":
			w |= 1 << 3
		}
		if e.Port != 0 {
			w |= 1 << 2
		}
	}
	return w
}

// expressionPriority converts an expression route's priority so that it is higher than that of any
// route without an expression or, for a fallback route, lower.
func expressionPriority(r *entity.Route) uint64 {
	p := r.Priority & (1<<46 - 1)
	if r.Fallback {
		return p
	}
	return 0xff<<56 | p
}

// orderedUint32 clamps n to 32 bits and maps it to an unsigned value, preserving order.
func orderedUint32(n int) uint64 {
	return uint64(uint32(max(math.MinInt32, min(n, math.MaxInt32)))) ^ 1<<31
}
