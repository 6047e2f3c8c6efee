package rest

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/publicsuffix"

	"github.com/sluice-gateway/sluice/shared/process/settings"
)

const msgForeignOrigin = "the web page at %.200s may not call the Admin API: to allow it, add its URL to admin_gui_url"

var defaultPorts = map[string]string{"http": "80", "https": "443"}

// pagePolicy decides which web pages may call the API. Clients that are not browsers send none of the headers that it reads.
type pagePolicy struct {
	// listed holds the origins of admin_gui_url, and allowsAll is set if that has "*".
	listed    []string
	allowsAll bool
	// apiHost is the host of admin_gui_api_url, or "".
	apiHost string
	ui      func() []settings.Listener
}

func newPagePolicy(o *Options) pagePolicy {
	p := pagePolicy{allowsAll: slices.Contains(o.AllowedOrigins, "*"), ui: o.UIListeners}
	for _, text := range o.AllowedOrigins {
		if u, err := url.Parse(text); err == nil && u.Host != "" {
			text = u.Scheme + "://" + strings.ToLower(strings.TrimSuffix(u.Host, ":"+defaultPorts[u.Scheme]))
		}
		p.listed = append(p.listed, text)
	}

	address := o.PublicURL
	if !strings.Contains(address, "//") {
		address = "//" + address // the scheme is optional
	}
	if u, err := url.Parse(address); err == nil {
		p.apiHost = u.Host
	}
	return p
}

// refusal returns why the page that sent a request may not call the API, or "". CORS headers are not
// enough protection: a browser still sends a cross-site form POST and only hides the response.
func (p *pagePolicy) refusal(r *http.Request) string {
	if p.allowsAll {
		return ""
	}

	if origin := r.Header.Get("Origin"); origin != "" {
		if p.trusts(r, origin) || p.isLocalCall(r, origin) {
			return ""
		}
		return fmt.Sprintf(msgForeignOrigin, origin)
	}

	// An image, a script or a frame has no Origin. A followed link passes, because the other site cannot read its response.
	isLink := r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Dest") == "document"
	if r.Header.Get("Sec-Fetch-Site") == "cross-site" && !isLink {
		return fmt.Sprintf(msgForeignOrigin, "another site")
	}
	return ""
}

// trusts reports whether an origin is listed, is the API's own, or is the web UI's on the API's host.
func (p *pagePolicy) trusts(r *http.Request, origin string) bool {
	if slices.Contains(p.listed, origin) {
		return true
	}
	page, err := url.Parse(origin)
	if err != nil || defaultPorts[page.Scheme] == "" {
		return false
	}

	// By DNS rebinding, any site can share an origin with an API without TLS. An operator who lists names has ruled that out.
	hasList := len(p.listed) > 0 && !p.allowsAll
	if hasList && page.Scheme == "http" && IsRegistrable(page.Hostname()) {
		return false
	}

	// The browser's verdict survives a reverse proxy, but only HTTPS and localhost get one.
	site := r.Header.Get("Sec-Fetch-Site")
	if site == "same-origin" {
		return true
	}
	mayBeSameOrigin := site == "" && (r.TLS == nil || page.Scheme == "https")

	// No page can forge X-Forwarded-Host: it would need a preflight request, which lacks that header.
	forwarded, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Host"), ",")
	for _, host := range []string{r.Host, forwarded, p.apiHost} {
		api := &url.URL{Scheme: page.Scheme, Host: host}
		if host == "" || !strings.EqualFold(api.Hostname(), page.Hostname()) {
			continue
		}
		isOwn := mayBeSameOrigin && portOf(api) == portOf(page)
		if isOwn || p.isOnUIPort(page) {
			return true
		}
	}
	return false
}

// isOnUIPort reports whether a page is on a port of the web UI. A proxy may have added TLS.
func (p *pagePolicy) isOnUIPort(page *url.URL) bool {
	return p.ui != nil && slices.ContainsFunc(p.ui(), func(l settings.Listener) bool {
		return strconv.Itoa(l.Port) == portOf(page) && (!l.TLS || page.Scheme == "https")
	})
}

func portOf(u *url.URL) string { return cmp.Or(u.Port(), defaultPorts[u.Scheme]) }

// isLocalCall reports whether a page on localhost calls the API on localhost, and no origins are listed. Docker and
// kubectl port-forward publish the UI there, on ports that we cannot know.
func (p *pagePolicy) isLocalCall(r *http.Request, origin string) bool {
	return len(p.listed) == 0 && IsLoopbackURL(origin) && IsLoopbackURL("//"+r.Host)
}

// IsLoopbackURL reports whether browsers take a URL's host for their own machine.
func IsLoopbackURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil {
		return false
	}
	host := strings.ToLower(strings.TrimSuffix(u.Hostname(), "."))
	return host == "localhost" || strings.HasSuffix(host, ".localhost") || net.ParseIP(host).IsLoopback()
}

// writeCORS lets an allowed page read the response. A request without an Origin gets no "*", because any page could
// read that response from the browser's cache.
func (p *pagePolicy) writeCORS(h http.Header, r *http.Request) {
	origin := r.Header.Get("Origin")
	if origin != "" && p.refusal(r) == "" {
		h.Set("Access-Control-Allow-Origin", origin)
		h.Set("Access-Control-Allow-Credentials", "true")
	}
}

// IsRegistrable reports whether anyone could own a name in the public DNS, unlike "sluice", "admin.sluice.svc",
// "gateway.home.arpa" or an address.
func IsRegistrable(name string) bool {
	name = strings.ToLower(strings.TrimRight(name, "."))
	dot := strings.LastIndexByte(name, '.')
	if dot < 0 {
		return false
	}

	// These two are the only special-use top-level domains in the public suffix list.
	switch name[dot:] {
	case ".onion":
		return false
	case ".arpa": // only the zones of addresses and telephone numbers are delegated
		return slices.ContainsFunc([]string{".in-addr.arpa", ".ip6.arpa", ".e164.arpa"}, func(zone string) bool { return strings.HasSuffix(name, zone) })
	}

	// Only the top-level domain is looked up, because a private suffix such as github.io is not marked as ICANN's.
	_, isICANN := publicsuffix.PublicSuffix("_" + name[dot:])
	return isICANN
}
