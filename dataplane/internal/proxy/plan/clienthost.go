package plan

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// ClientHost says what a route does with the client's host. The host of a stream is its SNI. It is a bit set so
// that a Route fits in one cache line.
type ClientHost uint8

const (
	hostPreserved ClientHost = 1 << iota
	hostListed
)

// IsPreserved reports whether the route sends the client's host upstream (preserve_host).
func (c ClientHost) IsPreserved() bool { return c&hostPreserved != 0 }

// IsListed reports whether the route matches only hosts that an operator has written.
func (c ClientHost) IsListed() bool { return c&hostListed != 0 }

// Apply sets the Host header of a route with preserve_host.
func (c ClientHost) Apply(up *pdk.Upstream, host string) {
	if !c.IsPreserved() {
		return
	}
	up.HostHeader = host
	if !c.IsListed() {
		up.OpenHost = host
	}
}

// clientHostOf classifies a route to s, which may be nil.
func clientHostOf(traffic trafficKind, r *entity.Route, s *Service) (c ClientHost) {
	if r.PreserveHost {
		c = hostPreserved
	}

	names := r.Hosts
	switch {
	case r.Expression != "" && (s == nil || s.TLS == nil): // not worth compiling
		return c
	case r.Expression != "":
		names = hostsOfExpression(r.Expression)
	case traffic == streams:
		names = r.SNIs
	}
	isOpen := func(name string) bool { return strings.HasSuffix(name, "*") || strings.Contains(name, "*:") } // example.* has many owners
	if len(names) == 0 || slices.ContainsFunc(names, isOpen) {
		return c
	}
	return c | hostListed
}
