// Package origin tells plugins which web pages may call a route. The route's cors config decides.
package origin

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// AllowHeader names the origin that may read a response.
const AllowHeader = "Access-Control-Allow-Origin"

// HasCORS reports whether a cors config applies to the request.
func HasCORS(x *pdk.Exchange) bool { return corsFilter(x) != nil }

func corsFilter(x *pdk.Exchange) func(*pdk.Exchange) error {
	host, ok := x.Host().(pdk.Previewer)
	if !ok {
		return nil
	}
	return host.HeaderFilterOf("cors")
}

// Allowed returns the value of [AllowHeader] that cors gives the request's origin, or "". It asks that plugin's header
// filter, which changes only response headers, so that the two cannot disagree.
func Allowed(x *pdk.Exchange) string {
	filter := corsFilter(x)
	if filter == nil {
		return ""
	}

	header := x.Response.Header
	method := x.Request.Method
	defer func() {
		x.Response.Header = header
		x.Request.Method = method
	}()

	x.Response.Header = pdk.Header{}
	x.Request.Method = http.MethodPost // the filter skips preflight requests
	if err := filter(x); err != nil {
		return ""
	}
	return x.Response.Header.Get(AllowHeader)
}

// Refusal returns the reason to refuse a request from a web page, or "". A page may call the route if cors allows its
// origin, or if it is the route's own. Other clients send no Origin, or one such as app://editor.
func Refusal(x *pdk.Exchange) string {
	origin := x.Request.Header.Get("Origin")
	scheme, host, _ := strings.Cut(origin, "://")
	isPage := scheme == "http" || scheme == "https" || origin == "null"
	if !isPage {
		return ""
	}

	allowed := Allowed(x)
	switch {
	case allowed == "*", strings.EqualFold(allowed, origin):
		return ""
	case !isSameOrigin(&x.Request, host):
		return Missing(x)
	case scheme == "http" && mayBeRebound(x, host):
		const format = "the web page at %v may use DNS rebinding; add its host to the route's hosts, or its origin to the origins of a cors plugin"
		return reason.Format(&x.Text, format, origin)
	}
	return ""
}

// Missing returns the reason for refusing a page that cors does not allow.
func Missing(x *pdk.Exchange) string {
	return reason.Format(&x.Text, "the web page at %v may not call this route; add it to the origins of a cors plugin", x.Request.Header.Get("Origin"))
}

// isSameOrigin reports whether a page at host has called its own address. A load balancer may have replaced the Host
// header, but not the browser's own verdict.
func isSameOrigin(q *pdk.Request, host string) bool {
	if site := q.Header.Get("Sec-Fetch-Site"); site != "" {
		return site == "same-origin"
	}
	return strings.EqualFold(host, q.Host)
}

// mayBeRebound reports whether a site may have pointed its own name at the gateway. Such a page has no credential,
// and cannot use a name that the operator has chosen.
func mayBeRebound(x *pdk.Exchange, host string) bool {
	if x.CredentialKey() != "" || x.Credential.Token != "" {
		return false
	}
	if r := x.Route; r != nil {
		matchesAnyDomain := slices.ContainsFunc(r.Hosts, func(h string) bool { return strings.HasSuffix(pdk.HostName(h), "*") })
		hasOwnHosts := len(r.Hosts) > 0 && !matchesAnyDomain
		if hasOwnHosts || strings.Contains(r.Expression, "http.host") {
			return false
		}
	}

	name := strings.ToLower(pdk.HostName(host))
	_, err := netip.ParseAddr(strings.Trim(name, "[]"))
	isPrivate := slices.ContainsFunc(privateDomains, func(domain string) bool { return strings.HasSuffix("."+name, domain) })
	return err != nil && !isPrivate
}

// privateDomains are reserved for one machine or network, so no site can register a name in them.
var privateDomains = []string{".localhost", ".local", ".internal", ".home.arpa", ".service.arpa"}
