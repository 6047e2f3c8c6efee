package proxy_test

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

// A backend may authenticate by a second credential, beside the one that a plugin has verified.
func TestEveryLoginKeepsASecondCredentialApart(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	forEveryLogin(t, func(t *testing.T, name string, login *plugintest.Login) {
		g := g.in(t)
		for _, header := range []string{"Cookie", "Authorization"} {
			if login.Request.Headers[header] != "" || login.Cached == "never" {
				continue
			}

			route, scope := g.routeWithSetup(g.start(t, "proxy-cache", &plugintest.Of(t, "proxy-cache").Cache.Setup))
			g.serve(slices.Concat(route, g.start(t, name, &login.Setup).changes(g, scope))...)
			var got []string
			for _, second := range []string{"s=1", "s=2", "s=1", "s=2"} {
				q := userRequest{Request: login.Request, user: "alice"}
				q.Headers = map[string]string{header: second}
				maps.Copy(q.Headers, login.Request.Headers)
				got = append(got, g.sendAs(plainHTTP, q).header.Get("X-Cache-Status"))
			}
			if want := []string{"Miss", "Miss", "Hit", "Hit"}; !slices.Equal(got, want) {
				t.Errorf("alice with two values of %s got %q, want %q", header, got, want)
			}
		}
	})
}

// The clients a, b, a and b each send a cookie or a token to a backend that numbers its responses.
func TestCacheBeforeABackendThatAuthenticates(t *testing.T) {
	t.Parallel()
	const (
		first         = `,"ordering":{"before":{"access":["*"]}}`
		removeCookies = `"name":"request-transformer","config":{"remove":{"headers":["Cookie"]}}`
	)
	for _, c := range []struct {
		name, request, response, ordering, want string
		plugins                                 []string
	}{
		{name: "shortest config", want: "1212"},
		{name: "public", response: "Cache-Control: public", want: "1111"},
		{name: "no-store", response: "Cache-Control: no-store", want: "1234"},
		{name: "cookies are removed", plugins: []string{removeCookies}, want: "1111"},
		{name: "cookies are removed, but set", response: "Set-Cookie: s=1", plugins: []string{removeCookies}, want: "1234"},
		{
			name: "cookies are removed both ways", response: "Set-Cookie: s=1", want: "1111",
			plugins: []string{removeCookies, `"name":"response-transformer","config":{"remove":{"headers":["Set-Cookie"]}}`},
		},
		{
			name: "no-store is replaced", response: "Cache-Control: no-store", want: "1212",
			plugins: []string{`"name":"response-transformer","config":{"replace":{"headers":["Cache-Control:no-cache"]}}`},
		},
		{
			name: "a later plugin moves the token", request: "Authorization: ", ordering: first, want: "1212",
			plugins: []string{`"name":"request-transformer","config":{"rename":{"headers":["Authorization:X-Token"]}}`},
		},
		{
			name: "a later plugin signs the request", request: "X-User: ", ordering: first, want: "1111",
			plugins: []string{`"name":"post-function","config":{"access":["kong.service.request.set_header('Authorization', math.random())"]}`},
		},
		{
			name: "a login fails", request: "Authorization: Bearer ", want: "1212",
			plugins: []string{`"name":"jwt","config":{"anonymous":"guest"}`},
		},
		{
			name: "a login fails, and hides the password", request: "Authorization: Basic YTp", want: "1111",
			plugins: []string{`"name":"basic-auth","config":{"anonymous":"guest","hide_credentials":true}`},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			var calls atomic.Int32
			api := testServer(t, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "text/plain")
				if name, value, found := strings.Cut(c.response, ": "); found {
					w.Header().Set(name, value)
				}
				_, _ = fmt.Fprint(w, calls.Add(1))
			})

			g := newGateway(t, nil)
			g.serve(g.put("services", 1, `"url":%q`, api), g.put("routes", 1, `"paths":["/"],"service":1`), g.put("consumers", 1, `"username":"guest"`),
				g.put("plugins", 1, `"name":"proxy-cache","config":{"strategy":"memory"}%s`, c.ordering))
			for i, fields := range c.plugins {
				g.apply(g.put("plugins", 2+i, "%s", fields))
			}

			var got string
			for _, user := range []string{"a", "b", "a", "b"} {
				got += g.get("/", cmp.Or(c.request, "Cookie: s=")+user).body
			}
			if got != c.want {
				t.Errorf("got the responses %s, want %s", got, c.want)
			}
		})
	}
}
