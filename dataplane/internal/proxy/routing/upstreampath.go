package routing

import (
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// CopyMethodAndQuery copies the client's method and query to the upstream request. It runs before the
// first plugin, and again after routing to pick up changes from the rewrite phase.
func CopyMethodAndQuery(x *pdk.Exchange) {
	q := &x.Request
	up := &x.Upstream
	up.Method = q.Method
	up.RawQuery = q.RawQuery
	up.HasQuery = q.HasQuery
}

// prepareUpstreamRequest fills in x.Upstream before the access phase, so that plugins can read and
// change it. It sets the path even for a route without a service, for plugins that call another server.
func prepareUpstreamRequest(x *pdk.Exchange, route *plan.Route, prefix string, log hclog.Logger) {
	q := &x.Request
	up := &x.Upstream
	base := "/"
	if s := route.Service; s != nil {
		x.Service = s.Entity
		base = s.Base
		up.Scheme = s.Entity.Scheme()
		up.Host = s.Entity.Host
		up.Port = s.Entity.Port
	}

	CopyMethodAndQuery(x)
	if route.StripPath {
		x.MatchedPrefix = prefix
	}

	up.Path = urlpath.Escape(UpstreamPath(&x.Text, base, q.Path, x.MatchedPrefix, route.StripPath, route.PathV1))
	route.ClientHost.Apply(up, q.Host)
	if route.Chain.Rules != nil {
		rewrite(x, route, base, log)
	}
}

// IsPathStripped reports whether strip_path removed a prefix, and no plugin has replaced the upstream path since.
func IsPathStripped(x *pdk.Exchange, route *plan.Route) bool {
	if len(x.MatchedPrefix) <= len("/") || route.Service == nil {
		return false
	}
	stripped := UpstreamPath(&x.Text, route.Service.Base, x.Request.Path, x.MatchedPrefix, true, route.PathV1)
	return x.Upstream.Path == urlpath.Escape(stripped)
}

// UpstreamPath joins the service path base with the request path. prefix is the part that strip_path
// removes, or "" if the route has no path. v1 selects path_handling v1.
func UpstreamPath(t *pdk.Arena, base, path, prefix string, strip, v1 bool) string {
	slash := strings.HasSuffix(base, "/")
	if !strip {
		switch {
		case slash, v1:
			return concat(t, base, strings.TrimPrefix(path, "/"))
		case path == "/":
			return base
		}
		return concat(t, base, path)
	}

	rest := trimDotSegment(path[min(max(len(prefix), 1), len(path)):])
	switch {
	case v1 && slash && strings.HasPrefix(rest, "/"):
		return concat(t, base[:len(base)-1], rest)
	case v1:
		return concat(t, base, rest)
	case rest == "" && base == "/":
		return "/"
	case rest == "" && slash:
		if strings.HasSuffix(path, "/") {
			return base
		}
		return base[:len(base)-1]
	case rest == "":
		if path != "/" && strings.HasSuffix(path, "/") {
			return concat(t, base, "/")
		}
		return base
	case slash && strings.HasPrefix(rest, "/"):
		return concat(t, base[:len(base)-1], rest)
	case slash, strings.HasPrefix(rest, "/"):
		return concat(t, base, rest)
	}
	return t.Concat(base, "/", rest)
}

func concat(t *pdk.Arena, a, b string) string {
	switch {
	case a == "":
		return b
	case b == "":
		return a
	}
	return t.Concat(a, b)
}

// trimDotSegment removes a leading "." or ".." segment, which can remain after stripping a prefix that
// ends in the middle of a segment.
func trimDotSegment(s string) string {
	switch {
	case s == ".", s == "..":
		return ""
	case strings.HasPrefix(s, "./"):
		return s[2:]
	case strings.HasPrefix(s, "../"):
		return s[3:]
	}
	return s
}
