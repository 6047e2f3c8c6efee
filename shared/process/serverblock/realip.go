package serverblock

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// Contains reports whether any of the networks contains a.
func Contains(networks []settings.Network, a netip.Addr) bool {
	for i := range networks {
		if networks[i].Contains(a) {
			return true
		}
	}
	return false
}

// RealIP returns the client address from the values of real_ip_header: the last address or, if
// recursive is set, the last untrusted one. It returns client if there is none.
func RealIP(client netip.AddrPort, values []string, recursive bool, trusted func(netip.Addr) bool) netip.AddrPort {
	for _, value := range slices.Backward(values) {
		for list := strings.TrimRight(value, ", \t"); list != ""; {
			cut := strings.LastIndexAny(list, ", \t") + 1
			a, ok := parseAddr(list[cut:])
			if !ok {
				return client
			}
			client = a
			list = strings.TrimRight(list[:cut], ", \t")
			if !recursive || !trusted(a.Addr()) {
				return client
			}
		}
	}
	return client
}

// GuessClient returns the client that X-Real-IP or X-Forwarded-For names, or the zero value. A proxy that writes only one
// of them passes on the client's value of the other, so neither can be preferred: if they differ, it returns both as disputed.
//
// trusted must not count 0.0.0.0/0. The search would pass the address that the proxy has added, and end at the client's own text.
func GuessClient(realIP, forwardedFor []string, trusted func(netip.Addr) bool) (client netip.AddrPort, disputed [2]netip.Addr) {
	stated := RealIP(netip.AddrPort{}, realIP, false, nil)
	forwarded := RealIP(netip.AddrPort{}, forwardedFor, true, trusted)
	if forwarded.IsValid() && trusted(forwarded.Addr()) {
		// The client is in a trusted range itself, so the list does not show where the proxies end. X-Real-IP may.
		isLater := func(a netip.Addr) bool { return a.Unmap() != stated.Addr().Unmap() }
		if forwarded = RealIP(netip.AddrPort{}, forwardedFor, true, isLater); isLater(forwarded.Addr()) {
			forwarded = RealIP(netip.AddrPort{}, forwardedFor, false, nil)
		}
	}

	switch {
	case !stated.IsValid():
		return forwarded, disputed
	case !forwarded.IsValid(), stated.Addr().Unmap() == forwarded.Addr().Unmap():
		return stated, disputed
	}
	plain := func(a netip.AddrPort) netip.Addr { return a.Addr().Unmap().WithZone("") } // a zone is free text
	return netip.AddrPort{}, [2]netip.Addr{plain(stated), plain(forwarded)}
}

func parseAddr(s string) (netip.AddrPort, bool) {
	if strings.Count(s, ":") == 1 || strings.Contains(s, "]:") {
		a, err := netip.ParseAddrPort(s)
		return a, err == nil
	}
	a, err := netip.ParseAddr(strings.Trim(s, "[]"))
	return netip.AddrPortFrom(a, 0), err == nil
}
