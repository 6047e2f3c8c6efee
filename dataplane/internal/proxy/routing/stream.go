package routing

import (
	"net/netip"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// FindStream is Find for a stream.
func (s *Search) FindStream(current *plan.Plan, x *pdk.Exchange) (*plan.Route, bool) {
	s.Query.Load(x)
	return current.MatchStream(s.Listener, &s.Query, &s.Match)
}

// DescribeUnmatchedStream returns the reason why FindStream found no route, with the values that routes match on.
// It counts the stream for its former route. It does not search for the nearest, so that a flood stays cheap.
func (s *Search) DescribeUnmatchedStream(current *plan.Plan, x *pdk.Exchange) string {
	if s.Match.Undecided != nil {
		return s.Err().Error()
	}
	t := &x.Text
	q := &s.Query
	destination := netip.AddrPortFrom(q.Destination.Addr(), uint16(q.Port))
	reason := t.Concat(noRouteReason, " the ", x.Request.Scheme, " stream from ", formatAddress(t, q.Source), " to ", formatAddress(t, destination))
	switch {
	case q.SNI != "":
		reason = t.Concat(reason, " with SNI ", requestlog.Quote(t, q.SNI))
	case x.Request.Scheme == "tls":
		reason = t.Concat(reason, " without SNI")
	}
	return t.Concat(reason, s.countAsLost(current, x))
}

func formatAddress(t *pdk.Arena, a netip.AddrPort) string {
	if !a.IsValid() {
		return "a Unix socket"
	}
	const maxLength = 64
	unmapped := netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
	return t.Commit(unmapped.AppendTo(t.Reserve(maxLength)))
}

// ApplyToStream fills in the upstream scheme, host and port of a stream.
func (s *Search) ApplyToStream(x *pdk.Exchange, route *plan.Route) {
	e := route.Service.Entity
	up := &x.Upstream
	up.Scheme = "tcp"
	up.Host = e.Host
	up.Port = e.Port
	switch { // UDP stays UDP, regardless of the service's protocol
	case x.Request.Scheme == "udp":
		up.Scheme = "udp"
	case e.Protocol == "tls" && !s.IsTLSPassthrough(x):
		up.Scheme = "tls"
	}
	route.ClientHost.Apply(up, x.Request.SNI)
}

// IsTLSPassthrough reports whether the upstream, rather than the gateway, terminates the client's TLS.
// A listener decides that for all its routes, so that none can skip its client verification.
func (s *Search) IsTLSPassthrough(x *pdk.Exchange) bool {
	if s.Listener != nil {
		return s.Listener.IsPassthrough()
	}
	return slices.Contains(x.Route.Protocols, "tls_passthrough")
}
