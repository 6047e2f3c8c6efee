package proxy_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

// An authorization server completes a login with a redirect that sets the session's cookie.
func TestForwardAuthRedirectWithCookieIsPrivate(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	login := plugintest.Of(t, "forward-auth").Logins[0]
	login.Peer.Status = "302"
	login.Peer.Headers = map[string]string{"Location": "/", "Set-Cookie": "login=1", "Cache-Control": "public"}
	route, _ := g.routeWithSetup(g.start(t, "forward-auth", &login.Setup))
	g.serve(route...)

	r := g.sendAs(plainHTTP, userRequest{Request: login.Request, user: "alice"})
	if got := r.status + " " + r.header.Get("Cache-Control"); got != "302 private" {
		t.Errorf("got %q, want 302 private", got)
	}
}

// A response with a cookie that a login has added is private, also as a cache hit and after a route's filter.
func TestEveryLoginKeepsItsCookieOutOfSharedCaches(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	const public = "public, max-age=3600"
	const filters = `"filters":{"response_headers":{"set":[{"name":"Cache-Control","value":"` + public + `"}]}}`

	for _, name := range []string{"forward-auth", "openid-connect", "session", "key-auth"} {
		t.Run(name, func(t *testing.T) {
			g := g.in(t)
			login := plugintest.Of(t, name).Logins[0]
			login.Upstream.Headers = map[string]string{"Cache-Control": public, "CDN-Cache-Control": "max-age=60"}
			want := "true|private, max-age=3600|"
			switch name {
			case "forward-auth":
				login.Peer.Headers = maps.Clone(login.Peer.Headers)
				login.Peer.Headers["Set-Cookie"] = "renewed=1"
			case "openid-connect":
				login.Config = `{"issuer":"http://$PEER","auth_methods":["introspection","session"],"client_id":["a"],"client_secret":["b"],"session_secret":"s"}`
			case "key-auth": // it sets no cookie
				want = "false|" + public + "|max-age=60"
			}

			n := g.next()
			setup := g.start(t, name, &login.Setup)
			cache := g.start(t, "proxy-cache", &plugintest.Of(t, "proxy-cache").Cache.Setup)
			scope := fmt.Sprintf(`"route":%d`, n)
			route := []config.Change{g.put("services", n, `"url":"http://%s"`, setup.upstream), g.put("routes", n, `"paths":["/"],"service":%d,%s`, n, filters)}
			g.serve(slices.Concat(g.common, route, setup.changes(g, scope), cache.changes(g, scope))...)

			for _, status := range []string{"Miss", "Hit"} {
				h := g.sendAs(plainHTTP, userRequest{Request: login.Request, user: "alice"}).header
				got := fmt.Sprintf("%s %t|%s|%s", h.Get("X-Cache-Status"), h.Get("Set-Cookie") != "", h.Get("Cache-Control"), h.Get("CDN-Cache-Control"))
				if got != status+" "+want {
					t.Errorf("got %q, want %q", got, status+" "+want)
				}
			}
		})
	}
}
