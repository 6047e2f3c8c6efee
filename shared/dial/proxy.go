package dial

import (
	"net/http"
	"net/netip"
	"net/url"
	"strings"
)

// ProxyFromEnvironment is like http.ProxyFromEnvironment, but never selects a proxy for a cloud's metadata
// server. The proxy would see the node's credentials, or fetch those of its own machine.
func ProxyFromEnvironment(r *http.Request) (*url.URL, error) {
	if isMetadataHost(r.URL.Hostname()) {
		return nil, nil
	}
	return http.ProxyFromEnvironment(r)
}

// metadataNetworks holds the IPv6 addresses of the metadata servers of AWS and Google Cloud.
var metadataNetworks = [...]netip.Prefix{netip.MustParsePrefix("fd00:ec2::/64"), netip.MustParsePrefix("fd20:ce::/64")}

func isMetadataHost(host string) bool {
	ip, err := netip.ParseAddr(host)
	if err != nil {
		name := strings.TrimSuffix(strings.ToLower(host), ".")
		return name == "metadata.google.internal" || name == "metadata"
	}
	for _, network := range metadataNetworks {
		if network.Contains(ip) {
			return true
		}
	}
	return ip.IsLinkLocalUnicast()
}
