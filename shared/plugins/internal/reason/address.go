package reason

import (
	"net/netip"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// maxAddressLength is the length of the longest IPv6 address.
const maxAddressLength = 39

// ClientAddress returns a client's IP address, without a zone.
func ClientAddress(x *pdk.Exchange, a netip.Addr) Plain {
	a = a.Unmap().WithZone("")
	if !a.IsValid() {
		return "a Unix socket"
	}
	return Plain(x.Text.Commit(a.AppendTo(x.Text.Reserve(maxAddressLength))))
}

// IgnoredForwarding returns a clause if the client address is the peer's, although a header may name another.
func IgnoredForwarding(q *pdk.Request) Plain {
	forwarded := q.Header.Has("X-Forwarded-For") || q.Header.Has("X-Real-IP")
	switch {
	case !forwarded, q.Client.Addr() != q.Peer.Addr(), q.IsClientDisputed(): // the host describes a dispute
		return ""
	case q.Trusted:
		return "; that is the address of a trusted proxy, and the header that real_ip_header names gave no other"
	}
	return "; the request has X-Forwarded-For or X-Real-IP, which is ignored because that address is not in trusted_ips"
}
