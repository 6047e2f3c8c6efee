package routefilter

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// MapOwnRedirect maps a redirect that the upstream has built from the Host that it was sent, which the client cannot use,
// to the path at which the gateway serves it. base is the service's path. Routes that spell out rewrite_redirects are left
// to that, and ingress-nginx changes no redirect.
func (l List) MapOwnRedirect(x *pdk.Exchange, sentHost, base string) {
	isRedirect := x.Source == pdk.SourceUpstream && x.Response.Status/100 == 3
	isConfigured := slices.ContainsFunc(l, func(f *filters) bool { return f.RewriteRedirects != nil })
	if !isRedirect || isConfigured || l.nginx() != nil || isClientHost(&x.Request, sentHost) {
		return
	}

	h := &x.Response.Header
	if path, ok := ownLocation(x, h.Get("Location"), sentHost, base); ok {
		h.Set("Location", path)
	}
}

// ownLocation returns the client's path and query for a URL below base on the host that was sent.
func ownLocation(x *pdk.Exchange, location, sentHost, base string) (_ string, ok bool) {
	url, query := cutBefore(location, "?#")
	scheme, rest, isURL := strings.Cut(url, "//")
	secure := pdk.EqualFold(scheme, "https:")
	isWebScheme := secure || scheme == "" || pdk.EqualFold(scheme, "http:")
	authority, path := cutBefore(rest, "/")
	if !isURL || !isWebScheme || !namesSentHost(x, authority, sentHost) {
		return "", false
	}

	// An upstream that wants to be called over HTTPS would redirect again. One that only echoes X-Forwarded-Proto would not.
	path = cmp.Or(path, "/")
	changesScheme := secure && x.Upstream.Scheme != "https"
	if changesScheme && (x.Request.ForwardedProto != "https" || repeatsRequest(x, path, query)) {
		return "", false
	}

	_, isBelow := cutSegments(path, urlpath.Escape(strings.TrimSuffix(base, "/")))
	if !isBelow || urlpath.Climbs("", path) {
		return "", false
	}

	// A plugin that sets a fixed path would send the same one again.
	mapped, reachable := clientPath(x, path)
	loops := mapped == x.Request.RawPath && path != x.Upstream.Path && strings.TrimPrefix(query, "?") == x.Request.RawQuery
	return x.Text.Concat(mapped, query), reachable && !loops && !startsWithHost(mapped)
}

// namesSentHost reports whether a URL's authority is the Host that was sent. It may have the target's port, as nginx writes it.
func namesSentHost(x *pdk.Exchange, authority, sentHost string) bool {
	name, port := expression.SplitHost(authority)
	sentName, sentPort := expression.SplitHost(sentHost)
	if name == "" || !pdk.EqualFold(name, sentName) {
		return false
	}
	if port == sentPort {
		return true
	}
	if len(x.Tries) == 0 {
		return false
	}
	_, targetPort := expression.SplitHost(x.Tries[len(x.Tries)-1].Address)
	return port == targetPort
}

// isClientHost reports whether the upstream was sent the host that the client called, by preserve_host or by a plugin.
// With another port, it is another server, as localhost:3000 is behind localhost:8000.
func isClientHost(q *pdk.Request, sentHost string) bool {
	name, port := expression.SplitHost(sentHost)
	_, clientPort := expression.SplitHost(q.Host)
	sameName := pdk.EqualFold(name, q.ForwardedHost) || pdk.EqualFold(name, pdk.HostName(q.Host))
	return sameName && (port == 0 || port == clientPort)
}
