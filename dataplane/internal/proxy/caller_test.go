package proxy_test

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// The outcomes of requests by alice, bob, alice and bob. For a cache, the last number says which of these
// requests the upstream responded to.
var (
	cacheOutcomes = map[string][]string{
		"apart":    {"200 Miss 1", "200 Miss 2", "200 Hit 1", "200 Hit 2"},
		"together": {"200 Miss 1", "200 Hit 1", "200 Hit 1", "200 Hit 1"},
		"never":    {"200 Bypass 1", "200 Bypass 2", "200 Bypass 3", "200 Bypass 4"},
	}
	limiterOutcomes = map[string][]string{
		"apart":    {"200", "200", "429", "429"},
		"together": {"200", "429", "429", "429"},
	}
)

// With each authenticating plugin and each cache or limiter, two users stay apart and one user stays one.
func TestEveryLoginWithEveryCacheAndLimiter(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	g := newSecureGateway(t)
	t.Run("no plugin", func(t *testing.T) {
		request := plugintest.Request{Headers: map[string]string{"X-Visitor": "{{.User}}"}}
		g.checkLogin(t, "", &plugintest.Login{Request: request, Cached: "together", Counted: "together"})
	})
	for _, p := range plugins.All {
		for _, login := range plugintest.Of(t, p.Name).Logins {
			t.Run(path.Join(p.Name, login.Variant), func(t *testing.T) { g.checkLogin(t, p.Name, &login) })
		}
	}
}

func (g *secureGateway) checkLogin(t *testing.T, name string, login *plugintest.Login) {
	authentication := g.start(t, name, &login.Setup)
	check := func(reader string, setup *plugintest.PerCaller, want []string) {
		if setup == nil {
			return
		}
		t.Run(reader, func(t *testing.T) {
			request := login.Request
			request.Body = setup.Body
			got := g.in(t).visitTwice(authentication, g.start(t, reader, &setup.Setup), request)
			if !slices.Equal(got, want) {
				t.Errorf("alice, bob, alice and bob got %q, want %q", got, want)
			}
		})
	}
	for _, p := range plugins.All {
		m := plugintest.Of(t, p.Name)
		check(p.Name, m.Cache, cacheOutcomes[cmp.Or(login.Cached, "apart")])
		check(p.Name, m.Limiter, limiterOutcomes[cmp.Or(login.Counted, "apart")])
	}
}

// visitTwice logs both users in, adds the cache or limiter, and returns the outcomes of two requests each.
func (g *secureGateway) visitTwice(authentication, reader *runningSetup, request plugintest.Request) []string {
	n := g.next()
	scope := fmt.Sprintf(`"route":%d`, n)
	route := []config.Change{g.put("services", n, `"url":"http://%s"`, reader.upstream), g.put("routes", n, `"paths":["/"],"service":%d`, n)}
	g.serve(slices.Concat(g.common, route, authentication.changes(g, scope))...)
	users := []userRequest{{Request: request, user: "alice"}, {Request: request, user: "bob"}}
	for i, q := range users {
		users[i].cookie, _, _ = strings.Cut(g.sendAs(plainHTTP, q).header.Get("Set-Cookie"), ";")
	}
	g.apply(reader.changes(g, scope)...)
	var ids, outcomes []string
	for visit := range 2 {
		for _, q := range users {
			q.visit = visit
			r := g.sendAs(plainHTTP, q)
			ids = append(ids, r.id)
			outcome := r.status
			if cached := r.header.Get("X-Cache-Status"); cached != "" {
				outcome += fmt.Sprintf(" %s %d", cached, slices.Index(ids, r.header.Get("X-Response-To"))+1)
			}
			outcomes = append(outcomes, outcome)
		}
	}
	return outcomes
}
