package plan

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// ClientHost says whether a route sends the client's host upstream (preserve_host), and whether that name may
// identify a TLS upstream. The host of a stream is its SNI.
type ClientHost uint8

const (
	// HostReplaced is for a route without preserve_host.
	HostReplaced ClientHost = iota
	// AnyHost means that the client may have chosen any name. Whoever can intercept the upstream connection could
	// choose one for which they have a public certificate, and so get the credentials that plugins add.
	AnyHost
	// ListedHost means that the route matches only names that an operator has written.
	ListedHost
)

// clientHostOf classifies a route to s, which may be nil.
func clientHostOf(traffic trafficKind, r *entity.Route, s *Service) ClientHost {
	if !r.PreserveHost {
		return HostReplaced
	}
	if s == nil || s.TLS == nil { // not worth compiling an expression
		return AnyHost
	}

	names := r.Hosts
	switch {
	case r.Expression != "":
		names = hostsOfExpression(r.Expression)
	case traffic == streams:
		names = r.SNIs
	}
	isOpen := func(name string) bool { return strings.HasSuffix(name, "*") || strings.Contains(name, "*:") } // example.* has many owners
	if len(names) == 0 || slices.ContainsFunc(names, isOpen) {
		return AnyHost
	}
	return ListedHost
}
