package clientaddr

import (
	"net/netip"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/process/serverblock"
)

// guessClient finds the client without real_ip_header. A proxy that writes only one of X-Real-IP and X-Forwarded-For
// passes on the client's value of the other, so neither can be preferred: if they differ, the client is disputed.
func guessClient(q *pdk.Request, t trust) {
	// With 0.0.0.0/0, the search would otherwise pass the address that the proxy has added, and end at the client's own text.
	t.catchAll = false

	var values [8]string
	realIP := serverblock.RealIP(netip.AddrPort{}, q.Header.Values(values[:0], "X-Real-IP"), false, nil)
	forwarded := t.lastOutside(q.Header.Values(values[:0], "X-Forwarded-For"))

	switch {
	case !realIP.IsValid() && !forwarded.IsValid():
		return
	case !realIP.IsValid():
		q.Client = forwarded
	case !forwarded.IsValid(), realIP.Addr().Unmap() == forwarded.Addr().Unmap():
		q.Client = realIP
	default:
		q.Disputed = [2]netip.Addr{plain(realIP), plain(forwarded)}
	}
	q.IsClientGuessed = true
}

// lastOutside returns the last address of X-Forwarded-For that is not a trusted proxy's. If there is none, the client is
// inside a trusted range itself, and only the last address is known not to be its own text.
func (t *trust) lastOutside(values []string) netip.AddrPort {
	a := serverblock.RealIP(netip.AddrPort{}, values, true, t.mayNameClient)
	if a.IsValid() && t.mayNameClient(a.Addr()) {
		return serverblock.RealIP(netip.AddrPort{}, values, false, nil)
	}
	return a
}

// plain drops the port and the zone, which is free text.
func plain(a netip.AddrPort) netip.Addr { return a.Addr().Unmap().WithZone("") }

// DescribeDispute returns a clause, to append to a reason, about a request whose client is disputed, or "".
func DescribeDispute(x *pdk.Exchange) string {
	q := &x.Request
	if !q.IsClientDisputed() {
		return ""
	}
	return x.Text.Concat("; X-Real-IP names ", q.Disputed[0].String(), " and X-Forwarded-For ", q.Disputed[1].String(),
		", so rules must admit both, and limits count the proxy's address: set real_ip_header to the header that the proxy writes")
}
