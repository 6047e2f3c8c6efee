package proxy_test

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

// withEveryLogin runs a subtest for each login of the manifests. Its upstream responds with the headers
// that it has received in X-Received.
func withEveryLogin(t *testing.T, test func(t *testing.T, g *secureGateway, name string, login *plugintest.Login)) {
	g := newSecureGateway(t)
	for _, p := range plugins.All {
		for _, login := range plugintest.Of(t, p.Name).Logins {
			login.Upstream = plugintest.Response{Headers: map[string]string{"X-Received": "{{.Header}}"}}
			t.Run(path.Join(p.Name, login.Variant), func(t *testing.T) { test(t, g.in(t), p.Name, &login) })
		}
	}
}

// routeWithSetup returns a configuration with one route that has the setup, and the scope of its plugins.
func (g *secureGateway) routeWithSetup(s *runningSetup) (changes []config.Change, scope string) {
	n := g.next()
	scope = fmt.Sprintf(`"route":%d`, n)
	route := []config.Change{g.put("services", n, `"url":"http://%s"`, s.upstream), g.put("routes", n, `"paths":["/"],"service":%d`, n)}
	return slices.Concat(g.common, route, s.changes(g, scope)), scope
}

// headersAtUpstream returns what the upstream receives for a request of alice.
func (g *secureGateway) headersAtUpstream(s *runningSetup, request plugintest.Request) string {
	changes, _ := g.routeWithSetup(s)
	g.serve(changes...)
	r := g.sendAs(plainHTTP, userRequest{Request: request, user: "alice"})
	if r.header.Get("X-Received") == "" {
		g.t.Fatalf("got %s, want the upstream's response", r.status)
	}
	return r.header.Get("X-Received")
}

func TestEveryLoginRemovesForgedIdentityHeaders(t *testing.T) {
	t.Parallel()
	forged := forgedHeaders(identityHeaders...)
	withEveryLogin(t, func(t *testing.T, g *secureGateway, name string, login *plugintest.Login) {
		request := login.Request
		request.Headers = maps.Clone(forged)
		maps.Copy(request.Headers, login.Request.Headers)
		if got := g.headersAtUpstream(g.start(t, name, &login.Setup), request); strings.Contains(got, "forged") {
			t.Errorf("the upstream got %s, want no forged value", got)
		}
	})
}

// A cache or limiter stays while the route changes to a second provider that also has an alice, and back.
func TestEveryLoginKeepsProvidersApart(t *testing.T) {
	t.Parallel()
	withEveryLogin(t, func(t *testing.T, g *secureGateway, name string, login *plugintest.Login) {
		first := g.start(t, name, &login.Setup)
		second := g.start(t, name, &login.Setup)
		asksProvider := first.configs[name] != second.configs[name]
		hasConsumer := strings.Contains(g.headersAtUpstream(first, login.Request), "X-Consumer-Id")
		if !asksProvider || hasConsumer || login.Counted == "together" {
			return
		}

		check := func(reader string, setup *plugintest.PerCaller, want ...string) {
			if setup == nil {
				return
			}
			route, scope := g.routeWithSetup(g.start(t, reader, &setup.Setup))
			request := userRequest{Request: login.Request, user: "alice"}
			request.Body = setup.Body

			var got []string
			for _, provider := range []*runningSetup{first, second, first} {
				g.serve(slices.Concat(route, provider.changes(g, scope))...)
				r := g.sendAs(plainHTTP, request)
				got = append(got, strings.TrimSpace(r.status+" "+r.header.Get("X-Cache-Status")))
			}

			if !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", reader, got, want)
			}
		}

		for _, p := range plugins.All {
			m := plugintest.Of(t, p.Name)
			check(p.Name, m.Cache, "200 Miss", "200 Miss", "200 Hit")
			check(p.Name, m.Limiter, "200", "200", "429")
		}
	})
}
