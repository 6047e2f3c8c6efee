package settings

import (
	"fmt"
	"slices"
	"strings"
)

// httpListeners are the settings whose addresses serve plain HTTP unless they have the flag ssl.
var httpListeners = []string{"proxy_listen", "admin_listen", "admin_gui_listen", "status_listen"}

// warnAboutListenerFlags names the listen flags that are accepted but have no effect, and a missing ssl.
func (l *loader) warnAboutListenerFlags() {
	for _, k := range Keys(l.plane) {
		shownOnly := l.plane == ControlPlane && (k.Name == "proxy_listen" || k.Name == "stream_listen")
		if k.Kind != Listeners || shownOnly {
			continue
		}
		listeners, _ := l.parsed[k.Name].([]Listener) // missing if the value is invalid
		for _, listener := range listeners {
			if listener.Port == 443 && !listener.TLS && slices.Contains(httpListeners, k.Name) {
				l.warnings = append(l.warnings, fmt.Sprintf("%s: %s serves plain HTTP, so HTTPS clients fail; add the flag ssl", k.Name, listener.Address))
			}
			for _, flag := range listener.Flags {
				if why := whyIgnored(listener, flag); why != "" {
					l.warnings = append(l.warnings, fmt.Sprintf("%s: %s: ignored the flag %s: %s", k.Name, listener.Address, flag, why))
				}
			}
		}
	}
}

// whyIgnored returns why a flag has no effect on an address, or "" if it is obeyed.
func whyIgnored(l Listener, flag string) string {
	name, _, _ := strings.Cut(flag, "=")
	switch {
	case name == "deferred":
		return "connections are accepted before their first data"
	case name == "ipv6only" && !strings.Contains(l.IP, ":"):
		return "this is not an IPv6 address"
	case l.Network == "unix" && (name == "reuseport" || name == "so_keepalive"):
		return "it does not apply to a unix socket"
	}
	return ""
}
