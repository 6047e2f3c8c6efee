package nginxdirectives

import (
	"cmp"
	"strings"
)

// routePass sends the requests of a snippet's location to the route's service. The controller writes it for
// a proxy_pass that names that service, with the host and the path of its URL.
type routePass struct {
	// scheme replaces the service's, unless it is "".
	scheme, host string
	// path replaces the prefix of the location, unless it is "".
	path string
}

func (c *compiler) routePass(d directive) {
	c.block.pass = &routePass{host: d.Args[0], path: strings.Join(d.Args[1:], "")}
	for _, scheme := range []string{"http", "https"} {
		if host, found := strings.CutPrefix(d.Args[0], scheme+"://"); found {
			c.block.pass.scheme = scheme
			c.block.pass.host = host
		}
	}
	if len(d.Args) == 2 && (c.block.prefix == "" || !strings.HasPrefix(d.Args[1], "/")) {
		c.failf("a path must start with a slash, and needs a location without a regular expression")
	}
}

// pass applies the route_pass of a snippet's location, and reports whether it has one.
func (p *plugin) pass(r *request, location *block) bool {
	pass := cmp.Or(r.block.pass, location.pass)
	if pass == nil || r.reroute {
		return false
	}

	up := &r.x.Upstream
	if pass.scheme == "https" && up.Scheme == "http" {
		up.TLSVerify = new(false) // as in nginx; a service without TLS has no tls_verify to say so
	}
	up.Scheme = cmp.Or(pass.scheme, up.Scheme)
	if pass.path != "" && !r.rewritten {
		r.uri = pass.path + strings.TrimPrefix(r.uri, location.prefix)
		r.rewritten = true
	}

	// Only the route's own location forwards the client's Host by default.
	b := location
	for b != nil && b.proxyHeaders == nil {
		b = b.parent
	}

	if b != p.location {
		r.setHeader(&r.x.Request.Header, headerEdit{name: "Host"}, pass.host)
	}
	return true
}
