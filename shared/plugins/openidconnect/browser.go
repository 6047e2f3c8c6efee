package openidconnect

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// usesLogin reports whether the config is for browsers at all.
func (r *request) usesLogin() bool {
	return r.AuthMethods.has(byCode|bySession) && r.clients[r.client].ID != ""
}

// canLogin reports whether the caller can be sent to the provider's login page.
func (r *request) canLogin() bool {
	return r.usesLogin() && r.AuthMethods.has(byCode) && !r.x.IsGRPC() && !r.isSubresource()
}

// isSubresource reports whether a page has sent the request, as with fetch(), an image or a WebSocket.
// Such a request cannot show the provider's login page.
func (r *request) isSubresource() bool {
	h := &r.x.Request.Header
	if h.HasToken("Upgrade", "websocket") || pdk.EqualFold(h.Get("X-Requested-With"), "XMLHttpRequest") {
		return true
	}

	switch h.Get("Sec-Fetch-Mode") {
	case "navigate", "nested-navigate":
		return false
	case "same-origin": // a service worker can pass a navigation on in this mode
		return !r.acceptsHTML()
	case "": // browsers send the header only to HTTPS and localhost
		return !r.acceptsHTML() && (h.Has("Referer") || h.Has("Origin"))
	}
	return true
}

func (r *request) acceptsHTML() bool {
	return strings.Contains(r.x.Request.Header.Get("Accept"), "text/html")
}

// isPageLoad reports whether a browser will show the response to a person. Accept alone does not tell,
// because Java's HTTP client prefers HTML.
func (r *request) isPageLoad() bool {
	h := &r.x.Request.Header
	isBrowser := h.Has("Sec-Fetch-Mode") || strings.HasPrefix(h.Get("User-Agent"), "Mozilla/")
	return isBrowser && r.acceptsHTML() && !r.isSubresource()
}

// isPrefetch reports whether a browser requests a URL that the user has not opened yet.
func (r *request) isPrefetch() bool {
	return strings.HasPrefix(r.x.Request.Header.Get("Sec-Purpose"), "prefetch")
}

// origin returns the scheme and authority that the client used. X-Forwarded-* headers are honored only
// for clients in trusted_ips.
func (r *request) origin() string {
	q := &r.x.Request
	host := q.Host
	if q.Trusted {
		if forwarded := q.Header.Get("X-Forwarded-Host"); forwarded != "" {
			host = forwarded
		}
		if q.Header.Has("X-Forwarded-Port") {
			host = pdk.HostName(host) + ":" + strconv.Itoa(q.ForwardedPort)
		}
	}
	if r.isHTTPS() {
		return "https://" + strings.TrimSuffix(host, ":443")
	}
	return "http://" + strings.TrimSuffix(host, ":80")
}

// path returns the path that the client used.
func (r *request) path() string {
	q := &r.x.Request
	if forwarded := q.Header.Get("X-Forwarded-Path"); q.Trusted && forwarded != "" {
		return localPath(forwarded)
	}
	return localPath(q.RawPath)
}

// localPath removes the further leading slashes of a path, after which a browser would read a host.
func localPath(path string) string { return "/" + strings.TrimLeft(path, "/\\\t") }

// page returns the path and query to which a browser can come back. It cannot repeat a form's POST, so for
// that it is the page with the form.
func (r *request) page() (path, query string) {
	q := &r.x.Request
	if q.Method == "POST" {
		form, err := url.Parse(q.Header.Get("Referer"))
		if err == nil && form.Scheme+"://"+form.Host == r.origin() {
			return localPath(form.EscapedPath()), form.RawQuery
		}
	}
	return r.path(), q.RawQuery
}

func withQuery(path, query string) string {
	if query == "" {
		return path
	}
	return path + "?" + query
}
