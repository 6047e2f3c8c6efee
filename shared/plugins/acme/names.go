package acme

import (
	"crypto/x509"
	"net/netip"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// wildcardPrefix starts the name of a wildcard certificate, which takes the place of a host in storage keys.
const wildcardPrefix = "*."

// isHost reports whether s is a valid server name, and thus safe to use in storage keys and paths.
func isHost(s string) bool {
	if s == "" || len(s) > 253 || s[0] == '.' || s[0] == '-' || strings.Contains(s, "..") {
		return false
	}
	for i := range len(s) {
		c := s[i]
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '.' && c != '_' {
			return false
		}
	}
	return true
}

// isCertificateName reports whether s is a valid server name, or the wildcard of one.
func isCertificateName(s string) bool { return isHost(strings.TrimPrefix(s, wildcardPrefix)) }

func isWildcard(name string) bool { return strings.HasPrefix(name, wildcardPrefix) }

// hasDomain reports whether an entry of domains matches. It may skip those that could not match name.
func (c *config) hasDomain(name string, matches func(domain string) bool) bool {
	if c.domainFilter == nil {
		return slices.ContainsFunc(c.Domains, matches)
	}
	return c.domainFilter.ContainsFunc(name, matches)
}

// lists reports whether name itself is an entry of domains.
func (c *config) lists(name string) bool {
	return c.hasDomain(name, func(domain string) bool { return pdk.EqualFold(domain, name) })
}

// matchesDomains reports whether host matches an entry of domains, exactly or by a leading "*"
// wildcard.
func (c *config) matchesDomains(host string) bool {
	return c.hasDomain(host, func(domain string) bool {
		if suffix, wild := strings.CutPrefix(domain, "*"); wild {
			return hasSuffixFold(host, suffix)
		}
		return pdk.EqualFold(domain, host)
	})
}

func hasSuffixFold(s, end string) bool {
	return len(s) >= len(end) && pdk.EqualFold(s[len(s)-len(end):], end)
}

// allowsHost reports whether the plugin serves host.
func (c *config) allowsHost(host string) bool {
	if !c.EnableIPv4CommonName {
		if ip, err := netip.ParseAddr(host); err == nil && ip.Is4() {
			return false
		}
	}
	return c.AllowAnyDomain || c.matchesDomains(host)
}

// certificateName returns the name of the certificate for host. With a DNS provider, a listed wildcard covers the
// unlisted names one level below its domain, and that domain itself if it is listed.
func (c *config) certificateName(host string) string {
	if c.DNS == nil || isWildcard(host) {
		return host
	}
	domain := host
	if !c.lists(host) {
		_, domain, _ = strings.Cut(host, ".")
	}
	if wildcard := wildcardPrefix + domain; c.lists(wildcard) {
		return wildcard
	}
	return host
}

// identifiers returns the names to order for the certificate called name.
func (c *config) identifiers(name string) []string {
	if domain, ok := strings.CutPrefix(name, wildcardPrefix); ok && c.lists(domain) {
		return []string{name, domain}
	}
	return []string{name}
}

// lacksDomain reports whether a wildcard certificate was issued before its domain was listed too.
func (c *config) lacksDomain(name string, leaf *x509.Certificate) bool {
	return isWildcard(name) && slices.ContainsFunc(c.identifiers(name), func(id string) bool { return !slices.Contains(leaf.DNSNames, id) })
}

// keepsCertificate reports whether the certificate called name is in use, and so is renewed.
func (c *config) keepsCertificate(name string) bool {
	if isWildcard(name) {
		return c.DNS != nil && c.lists(name)
	}
	return c.allowsHost(name) && c.certificateName(name) == name
}

// ordersOnFirstUse reports whether a handshake starts the first order of a certificate that the config keeps. DNS-01
// succeeds for any name in the zone, so clients could exhaust the CA's rate limits with names two levels below a wildcard.
func (c *config) ordersOnFirstUse(name string) bool {
	return c.DNS == nil || c.AllowAnyDomain || c.lists(name)
}
