package nginx

import (
	"cmp"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// redirectTo returns a redirect filter for the scheme, host and port of a URL.
func redirectTo(u *url.URL, status int) schema.Object {
	redirect := schema.Object{"status_code": int64(status), "scheme": u.Scheme, "host": u.Hostname()}
	if address, err := schema.ParseHostPort(u.Host); err == nil && address.Port > 0 {
		redirect["port"] = int64(address.Port)
	}
	return redirect
}

// AppRootRoute returns the fields and plugins of the route for app-root. In ingress-nginx's class, the root may
// have a query and a fragment, and the request's query is dropped.
func AppRootRoute(v *graph.View, root string, nginxClass bool) (schema.Object, []graph.Entity) {
	if !nginxClass || !v.Supports(directivesTerm) {
		return schema.Object{"filters": schema.Object{"redirect": schema.Object{"status_code": int64(http.StatusFound), "path": root}}}, nil
	}
	location := constants{}.encode([]directive{newDirective("return", "302", root)})
	return schema.Object{}, []graph.Entity{plugin(DirectivesPlugin, schema.Object{"location": location})}
}

// prefixAndRest matches a path that has literal segments, and then a group for all further ones.
var prefixAndRest = regexp.MustCompile(`^((?:/[\w~-]+)*)(/|\(/\|\$\))\(\.\*\)\$?$`)

// rewriteAsRedirect returns the redirect filter for a rewrite-target that is an absolute URL, to which
// nginx responds with 302. The filter has no regular expressions, so a group must amount to a prefix.
// That prefix is case-sensitive, and the filter responds after authentication. For any other absolute URL,
// rewriteWithVariables uses a directive, which responds before authentication.
func rewriteAsRedirect(path, target string) (schema.Object, error) {
	location := target
	hasGroup := false

	match := prefixAndRest.FindStringSubmatch(path)
	if match != nil {
		group := "/$2"
		if match[2] == "/" {
			group = "/$1"
		}
		location, hasGroup = strings.CutSuffix(target, group)
	}

	u, err := url.Parse(location)
	if err != nil || u.Host == "" || u.User != nil || strings.ContainsAny(location, "$?#") {
		return nil, annotationErrorf("rewrite-target", "annotation %srewrite-target: for path %s, an absolute URL can have no query, and no variable "+
			"except a final /$1 for a path like /old/(.*) or a final /$2 for one like /old(/|$)(.*)", Prefix, path)
	}

	redirect := redirectTo(u, http.StatusFound)
	if hasGroup {
		redirect["prefix"] = cmp.Or(match[1], "/")
		redirect["replace_prefix"] = u.EscapedPath()
	} else {
		redirect["path"] = cmp.Or(u.EscapedPath(), "/")
	}
	return redirect, nil
}
