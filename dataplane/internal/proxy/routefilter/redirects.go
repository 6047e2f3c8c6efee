package routefilter

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// RewriteRedirects applies rewrite_redirects to a response of the upstream.
func (l List) RewriteRedirects(x *pdk.Exchange) {
	enabled := slices.ContainsFunc(l, func(f *filters) bool { return f.RewriteRedirects != nil && *f.RewriteRedirects })
	if !enabled || x.Source != pdk.SourceUpstream {
		return
	}
	fields := x.Response.Header.Fields()
	for i := range fields {
		switch f := &fields[i]; {
		case pdk.EqualFold(f.Name, "Location"):
			f.Value = clientLocation(x, f.Value)
		case pdk.EqualFold(f.Name, "Refresh"):
			f.Value = clientRefresh(x, f.Value)
		case pdk.EqualFold(f.Name, "Set-Cookie"):
			f.Value = clientCookie(x, f.Value)
		}
	}
}

// clientLocation maps a URL of the upstream to a path, which the client resolves against the scheme, host
// and port that it used. Relative paths and the URLs of other servers stay.
func clientLocation(x *pdk.Exchange, location string) string {
	path, query := cutBefore(location, "?#")
	scheme, rest, isURL := strings.Cut(path, "//")
	secure := pdk.EqualFold(scheme, "https:")
	isWebScheme := secure || scheme == "" || pdk.EqualFold(scheme, "http:")
	asksForHTTPS := false
	if isURL && isWebScheme {
		authority, after := cutBefore(rest, "/")
		name, port := expression.SplitHost(authority)
		if !isOwnServer(x, name, port) {
			return location
		}
		path = cmp.Or(after, "/")
		if secure && x.Request.ForwardedProto != "https" {
			asksForHTTPS = x.Upstream.Scheme != "https" || isPublicHTTPS(x, name, port) || repeatsRequest(x, path, query)
		}
	}

	if !strings.HasPrefix(path, "/") {
		return location
	}

	path, _ = clientPath(x, path)
	if startsWithHost(path) {
		return location
	}
	if asksForHTTPS { // a path alone would loop
		return x.Text.Concat("https://", x.Request.ForwardedHost, path, query)
	}
	return x.Text.Concat(path, query)
}

// startsWithHost reports whether a browser could read the start of a path as a host.
func startsWithHost(path string) bool { return strings.IndexAny(path[1:], "/\\\t") == 0 }

// isPublicHTTPS reports whether an HTTPS URL names the client's host on the default port, and so not the upstream.
func isPublicHTTPS(x *pdk.Exchange, name string, port int) bool {
	clientName, _ := expression.SplitHost(x.Request.Host)
	defaultPort := port == 0 || port == 443
	return defaultPort && pdk.EqualFold(name, clientName) && !pdk.EqualFold(name, x.Upstream.Host)
}

// repeatsRequest reports whether a redirect makes the client send the same request again, in which case its only
// purpose can be to change the scheme. A redirect after a POST, or one that sets a cookie, changes the request.
func repeatsRequest(x *pdk.Exchange, path, query string) bool {
	sameURL := path == x.Upstream.Path && strings.TrimPrefix(query, "?") == x.Upstream.RawQuery
	if !sameURL || x.Response.Header.Get("Set-Cookie") != "" {
		return false
	}
	switch x.Response.Status {
	case http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return true
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther:
		return x.Upstream.Method == http.MethodGet || x.Upstream.Method == http.MethodHead
	}
	return false
}

// clientRefresh maps the URL of a Refresh value, such as "5; url=/a". As in browsers, "url=" and quotes are optional.
func clientRefresh(x *pdk.Exchange, refresh string) string {
	_, target := cutBefore(refresh, ";,")
	target = strings.TrimLeft(target, ";, \t")
	if name, value, found := strings.Cut(target, "="); found && pdk.EqualFold(strings.TrimSpace(name), "url") {
		target = strings.TrimLeft(value, " \t")
	}
	start := len(refresh) - len(target)
	if strings.IndexAny(target, `'"`) == 0 {
		start++
		target, _ = cutBefore(target[1:], target[:1])
	}
	return x.Text.Concat(refresh[:start], clientLocation(x, target), refresh[start+len(target):])
}

// isOwnServer reports whether both the name and the port, if any, were used to reach the upstream. Servers mix
// them: nginx redirects to the name in Host with the port on which it listens.
func isOwnServer(x *pdk.Exchange, name string, port int) bool {
	ownName := pdk.EqualFold(name, x.Upstream.Host)
	ownPort := port == 0 || port == x.Upstream.Port
	target := ""
	if len(x.Tries) > 0 {
		target = x.Tries[len(x.Tries)-1].Address
	}
	for _, used := range []string{x.Upstream.HostHeader, target} {
		usedName, usedPort := expression.SplitHost(used)
		ownName = ownName || pdk.EqualFold(name, usedName)
		ownPort = ownPort || port == usedPort
	}
	return name != "" && ownName && ownPort
}

// clientCookie maps the Path of a Set-Cookie value. "/" stays: it covers every prefix, and __Host- cookies need it.
func clientCookie(x *pdk.Exchange, cookie string) string {
	_, rest := cutBefore(cookie, ";")
	for rest != "" {
		attribute, after := cutBefore(rest[1:], ";")
		name, path, _ := strings.Cut(attribute, "=")
		path = strings.TrimSpace(path)
		if pdk.EqualFold(strings.TrimSpace(name), "Path") && len(path) > 1 && path[0] == '/' {
			path, _ = clientPath(x, path)
			path = strings.ReplaceAll(path, ";", "%3B") // the client's prefix must not add attributes
			return x.Text.Concat(strings.TrimSuffix(cookie, rest), "; Path=", path, after)
		}
		rest = after
	}
	return cookie
}

// clientPath reverses, for another path of the upstream, the change that was made to the request's path. A path
// that the client cannot reach in that way stays.
func clientPath(x *pdk.Exchange, path string) (_ string, reachable bool) {
	client, upstream := differingPrefixes(x.Request.Path, urlpath.Normalize(x.Upstream.Path))
	client = urlpath.Escape(client)
	rest, reachable := cutSegments(path, urlpath.Escape(upstream))
	if !reachable {
		return path, false
	}

	// The upstream may have added the prefix itself, from X-Forwarded-Prefix or Referer, unless its own path is named like that.
	_, hasPrefix := cutSegments(path, client)
	_, wasSentPrefix := cutSegments(x.Upstream.Path, client)
	if hasPrefix && upstream == "" && !wasSentPrefix {
		return path, true
	}
	return cmp.Or(x.Text.Concat(client, rest), "/"), true
}

// differingPrefixes removes the segments with which both paths end.
func differingPrefixes(a, b string) (string, string) {
	a = strings.TrimSuffix(a, "/")
	b = strings.TrimSuffix(b, "/")
	for {
		last := strings.LastIndexByte(a, '/')
		if last < 0 || !strings.HasSuffix(b, a[last:]) {
			return a, b
		}
		b = strings.TrimSuffix(b, a[last:])
		a = a[:last]
	}
}

// cutBefore splits s before the first of the characters, or at its end.
func cutBefore(s, characters string) (before, rest string) {
	if i := strings.IndexAny(s, characters); i >= 0 {
		return s[:i], s[i:]
	}
	return s, ""
}
