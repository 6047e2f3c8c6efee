package proxy_test

import (
	"cmp"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

// In each case, the requests of a and b look equal to the cache when it runs.
func TestCacheKeepsApartWhatOnlyTheGatewayKnows(t *testing.T) {
	t.Parallel()
	const tools = `"name":"ai-mcp-proxy","route":2,"config":{"mode":"conversion-listener","tools":[` +
		`{"name":"a","description":"d","path":"/api",%s},{"name":"b","description":"d","path":"/api",%s}]}`
	const get = "GET /api?tenant=USER HTTP/1.1\r\nHost: a\r\nU: USER\r\n\r\n"

	for _, c := range []struct {
		name, vary string
		plugins    []string
	}{
		{"a later plugin removes a vary header", "u", []string{`"name":"post-function","config":{"access":["kong.service.request.clear_header('u')"]}`}},
		{"a template repeats an argument", "none", []string{`"name":"request-transformer","config":{"replace":{"querystring":["tenant:$(headers.u)"]}}`}},
		{"tool headers", "none", []string{fmt.Sprintf(tools, `"headers":{"T":["a"]}`, `"headers":{"T":["b"]}`)}},
		{"tool headers that the client repeats", "none", []string{fmt.Sprintf(tools, `"headers":{"U":["a"]}`, `"headers":{"U":["b"]}`)}},
		{"tool query", "none", []string{fmt.Sprintf(tools, `"query":{"t":["a"]}`, `"query":{"t":["b"]}`)}},
		{"tool behind Lua", "none", []string{
			fmt.Sprintf(tools, `"method":"GET"`, `"method":"GET"`),
			`"name":"pre-function","route":2,"config":{"access":["kong.service.request.set_header('T', kong.request.get_path())"]}`,
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var calls atomic.Int32
			api := testServer(t, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "text/plain")
				_, _ = fmt.Fprint(w, "response ", calls.Add(1))
			})

			g := newGateway(t, nil)
			g.serve(g.put("services", 1, `"url":%q`, api), g.put("routes", 1, `"paths":["/api"],"service":1`), g.put("routes", 2, `"paths":["/mcp"]`),
				g.put("plugins", 1, `"name":"proxy-cache","route":1,"config":{"strategy":"memory","vary_query_params":["page"],"vary_headers":[%q]}`, c.vary))
			for i, fields := range c.plugins {
				g.apply(g.put("plugins", 2+i, "%s", fields))
			}

			for i, user := range []string{"a", "b", "a", "b"} {
				request := strings.ReplaceAll(get, "USER", user)
				if strings.HasPrefix(c.name, "tool") {
					request = mcpPost("/mcp/"+user, `"method":"tools/call","params":{"name":"`+user+`"}`)
					request = strings.Replace(request, "\r\n", "\r\nU: "+user+"\r\n", 1)
				}
				if got, want := g.do(request).body, fmt.Sprint("response ", 1+i%2); !strings.Contains(got, want) {
					t.Errorf("request %d: got %q, want %q", i+1, got, want)
				}
			}
		})
	}
}

func TestCacheBesideARewrite(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	api := testServer(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Type", "text/plain") })
	g.serve(g.put("services", 1, `"url":%q`, api), g.put("routes", 1, `"paths":["/api"],"service":1`), g.put("routes", 2, `"paths":["/old"]`),
		g.put("plugins", 1, `"name":"proxy-cache","route":1,"config":{"strategy":"memory","vary_query_params":["page"]}`),
		g.put("plugins", 2, `"name":"nginx-directives","route":2,"config":{"location":[{"name":"rewrite","args":["^","/api?page=1","last"]}]}`),
		g.put("plugins", 3, `"name":"pre-function","route":2,"config":{"access":["kong.service.request.set_header('T', kong.request.get_path())"]}`),
		g.put("plugins", 4, `"name":"post-function","route":1,"config":{"access":["if ngx.var.arg_write then kong.service.request.set_method('POST') end"]}`))
	for _, c := range [][2]string{{"/old/a?utm=1", "Miss"}, {"/old/a?utm=2", "Hit"}, {"/old/b?utm=1", "Miss"}, {"/api?write=1", "Bypass"}} {
		if got := g.get(c[0]).Header.Get("X-Cache-Status"); got != c[1] {
			t.Errorf("GET %s: got %q, want %q", c[0], got, c[1])
		}
	}
}

// Naming pre-function in a cache's ordering moves the cache ahead of every plugin. It still keeps users apart.
func TestEveryLoginWithACacheOrderedBeforeANonce(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	forEveryLogin(t, func(t *testing.T, name string, login *plugintest.Login) {
		if name == "pre-function" || login.With["pre-function"] != "" {
			return // the ordering would name the login itself
		}
		g := g.in(t)
		cache := g.start(t, "proxy-cache", &plugintest.Of(t, "proxy-cache").Cache.Setup)
		cache.configs["proxy-cache"] += `,"ordering":{"before":{"access":["pre-function"]}}`
		cache.configs["pre-function"] = `{"access":["kong.service.request.set_header('X-Random', math.random())"]}`
		got := g.visitTwice(g.start(t, name, &login.Setup), cache, login.Request)
		want := cacheOutcomes[cmp.Or(login.Cached, "apart")]
		if name == "forward-auth" && (login.Variant == "names a role" || login.Variant == "after key-auth") {
			want = []string{"200 Miss 1", "200 Miss 2", "200 Miss 3", "200 Miss 4"} // any header that it was sent may be the credential
		}
		if !slices.Equal(got, want) {
			t.Errorf("alice, bob, alice and bob got %q, want %q", got, want)
		}
	})
}

func TestHitSkipsOnlyTheLimiterThatOrderingNames(t *testing.T) {
	t.Parallel()
	api := testServer(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Type", "text/plain") })
	const earlier = `"name":"pre-function","config":{"access":["local a = 1"]}`
	for _, c := range []struct {
		named, other string
		want         int
	}{
		{"rate-limiting", earlier, 200},
		{"*", earlier, 200},
		{"pre-function", earlier, 429},
		{"rate-limiting", `"name":"retry"`, 200},
		{"rate-limiting", `"name":"request-termination","config":{"trigger":"X-Deny"}`, 429},
		{"rate-limiting", `"name":"response-ratelimiting","config":{"limits":{"a":{"year":9}}}`, 429},
	} {
		g := newGateway(t, nil)
		g.serve(g.put("services", 1, `"url":%q`, api), g.put("routes", 1, `"paths":["/"],"service":1`),
			g.put("plugins", 1, `"name":"proxy-cache","config":{"strategy":"memory"},"ordering":{"before":{"access":[%q]}}`, c.named),
			g.put("plugins", 2, `"name":"rate-limiting","config":{"year":1}`),
			g.put("plugins", 3, "%s", c.other))
		g.get("/")
		if got := g.get("/").StatusCode; got != c.want {
			t.Errorf("before %s, with %s: the second request got %d, want %d", c.named, c.other, got, c.want)
		}
	}
}

func TestHitSkipsALimiterThatIsOrderedAfterTheGuards(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	api := testServer(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Type", "text/plain") })
	g.serve(g.put("services", 1, `"url":%q`, api), g.put("routes", 1, `"paths":["/"],"service":1`),
		g.put("plugins", 1, `"name":"proxy-cache","config":{"strategy":"memory"},"ordering":{"before":{"access":["rate-limiting"]}}`),
		g.put("plugins", 2, `"name":"rate-limiting","config":{"year":1},"ordering":{"after":{"access":["request-termination"]}}`),
		g.put("plugins", 3, `"name":"request-termination","config":{"trigger":"X-Deny"}`))
	got := []int{g.get("/").StatusCode, g.get("/").StatusCode, g.get("/", "X-Deny: a").StatusCode, g.get("/other").StatusCode}
	if want := []int{200, 200, 503, 429}; !slices.Equal(got, want) {
		t.Errorf("a miss, a hit, a denied hit and another miss got %v, want %v", got, want)
	}
}

// What a plugin denies, it also denies when a cache has the response, wherever ordering puts that cache.
func TestEveryDenialSurvivesACache(t *testing.T) {
	t.Parallel()
	const cache = `"name":"proxy-cache","config":{"strategy":"memory","request_method":["GET","POST"],"content_type":["*/*"]}`
	g := newSecureGateway(t, latePlugin(pdk.Phases{Access: func(x *pdk.Exchange) error {
		x.Request.Header.Set("X-Nonce", x.Text.Int(x.Start.UnixNano()))
		return nil
	}}))
	before := func(name string) string { return fmt.Sprintf(`%s,"ordering":{"before":{"access":[%q]}}`, cache, name) }

	for _, p := range plugins.All {
		limiter := "rate-limiting-advanced"
		if p.Name == limiter {
			limiter = "ai-rate-limiting-advanced"
		}
		limit := fmt.Sprintf(`"name":%q,"config":%s`, limiter, plugintest.Of(t, limiter).Cases[0].Config)

		setups := map[string][]string{
			"unordered":        {cache},
			"before a nonce":   {before("late"), `"name":"late"`},
			"before a limiter": {before(limiter), limit},
		}
		if plugintest.Of(t, p.Name).Limiter == nil { // naming a limiter exempts hits from it
			setups["before the plugin"] = []string{before(p.Name)}
			setups["before all"] = []string{before("*"), limit}
		}

		for _, d := range plugintest.Of(t, p.Name).DenialsOrDefault() {
			for name, others := range setups {
				t.Run(path.Join(p.Name, d.Variant, name), func(t *testing.T) { g.in(t).checkDeniedWithWarmCache(t, p.Name, &d, others...) })
			}
		}
	}
}

// checkDeniedWithWarmCache lets a route with some plugins serve the denied request, and then adds the denial.
func (g *secureGateway) checkDeniedWithWarmCache(t *testing.T, name string, d *plugintest.Denial, others ...string) {
	t.Helper()
	setup := g.start(t, name, &d.Setup)
	n := g.next()
	scope := fmt.Sprintf(`"route":%d`, n)
	changes := slices.Concat(g.common, []config.Change{
		g.put("services", n, `"url":"http://%s"`, setup.upstream), g.put("routes", n, `"paths":["/"],"service":%d`, n),
	})
	for _, fields := range others {
		changes = append(changes, g.put("plugins", g.next(), "%s,%s", scope, fields))
	}
	g.serve(changes...)
	denied := userRequest{Request: d.Denied, user: "alice"}
	g.sendAs(plainHTTP, denied) // fills the cache
	g.apply(setup.changes(g, scope)...)
	if d.Repeated { // a miss uses up the quota, because a hit may be free
		miss := denied
		miss.Path = cmp.Or(miss.Path, "/test.Echo/Call") + "?miss"
		g.sendAs(plainHTTP, miss)
	}
	if r := g.sendAs(plainHTTP, denied); r.header.Get("X-Cache-Status") == "Hit" {
		t.Errorf("the denied request got %s from the cache", r.status)
	}
}

func TestRemainingQuotaDoesNotSeparateEntries(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	api := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		w.Header().Set("X-Kong-Limit", "a=1")
		w.Header().Set("X-Seen", r.Header.Get("X-RateLimit-Remaining-a"))
	})
	g.serve(g.put("services", 1, `"url":%q`, api), g.put("routes", 1, `"paths":["/"],"service":1`),
		g.put("plugins", 1, `"name":"proxy-cache","config":{"strategy":"memory"}`),
		g.put("plugins", 2, `"name":"response-ratelimiting","config":{"limits":{"a":{"year":9}}}`))
	var got []string
	for _, path := range []string{"/", "/", "/other", "/"} {
		h := g.get(path).Header
		got = append(got, h.Get("X-Cache-Status")+" "+h.Get("X-Seen"))
	}
	if want := []string{"Miss 9", "Hit 9", "Miss 8", "Hit 9"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLogOnlyQuotaIsNotSentUpstream(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	api := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Seen", r.Header.Get("X-RateLimit-Remaining-a")+","+r.Header.Get("X-RateLimit-Remaining-b"))
	})
	g.serve(g.put("services", 1, `"url":%q`, api), g.put("routes", 1, `"paths":["/"],"service":1`),
		g.put("plugins", 1, `"name":"response-ratelimiting","config":{"limits":{"a":{"year":9}}}`),
		g.put("plugins", 2, `"name":"response-ratelimiting","route":1,"log_only":true,"config":{"limits":{"a":{"year":1},"b":{"year":1}}}`))
	if got := g.get("/").Header.Get("X-Seen"); got != "9," {
		t.Errorf("the upstream got %q, want only the enforced quota, 9", got)
	}
}
