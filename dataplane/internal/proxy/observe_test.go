package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// servePlugins serves one route, whose upstream returns X-Consumer-Groups, and alice, whose key is the secret.
func (g recordingGateway) servePlugins(t *testing.T, list ...string) {
	t.Helper()
	url := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		_, _ = io.WriteString(w, r.Header.Get("X-Consumer-Groups"))
	})
	changes := []config.Change{
		g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"paths":["/"],"service":1`), g.put("consumers", 1, `"username":"alice"`),
		g.put("keyauth_credentials", 1, `"key":%q,"consumer":{"id":%q}`, secret, numberedID(1)),
	}
	for i, p := range list {
		changes = append(changes, g.put("plugins", i+1, "%s", p))
	}
	g.serve(changes...)
}

func TestTracedDecisions(t *testing.T) {
	t.Parallel()
	g := newRecordingGateway(t, 0)
	g.servePlugins(t, `"name":"cors","config":{"origins":["http://a.test","http://b.test"]}`, `"name":"jwt","config":{"anonymous":"alice"}`,
		`"name":"key-auth"`, `"name":"acl","config":{"deny":["a"]}`, `"name":"rate-limiting","config":{"year":5}`,
		`"name":"proxy-cache","config":{"strategy":"memory"}`, `"name":"request-termination","condition":"http.method == \"PUT\""`)
	if err := g.proxy.Traces.Start(requestlog.Trace{ID: "t", Route: numberedID(1), Count: 2, Timeout: 3600}); err != nil {
		t.Fatal(err)
	}

	const withKey = noToken + ", but got header 'apikey'"
	const anonymous = "jwt passed [not authenticated: " + withKey + " continues without a credential as consumer alice]"
	const ended, unmet = " skipped [the request had already ended]", "request-termination skipped [its condition is not met]"
	for _, c := range []struct {
		key, origin, summary string
		want                 []string
	}{
		{secret, secret, "200 succeeded upstream | the request succeeded", []string{
			"cors passed [headers withheld: the Origin is not in origins]", anonymous, "key-auth passed [authenticated as consumer alice]",
			"acl passed [consumer is in none of the denied groups]", "rate-limiting passed [1 of 5 used in the window Year]",
			"proxy-cache passed [miss: no response is stored for this request bypass: the Content-Type, with its parameters such as charset, is not in content_type]",
			unmet,
		}},
		{"wrong", "http://a.test", "401 refused plugin | key-auth: unknown API key (anonymous after jwt: " + withKey + ")", []string{
			"cors passed [the Origin is in origins]", anonymous, "key-auth refused [responded with 401: unknown API key]",
			"acl" + ended, "rate-limiting" + ended, "proxy-cache" + ended, unmet,
		}},
		{"past-count", "http://a.test", "401 refused plugin | key-auth: unknown API key (anonymous after jwt: " + noToken + ")", nil},
	} {
		var got []string
		for _, s := range g.expectFor(g.get("/", "apikey: "+c.key, "Origin: "+c.origin).Response, c.summary).Steps {
			got = append(got, fmt.Sprint(s.Name, " ", s.Result, " ", s.Notes))
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("key %s (-want +got):\n%s", c.key, diff)
		}
	}

	if n := len(g.recent.Find(&requestlog.Query{Limit: 10})); n != 2 {
		t.Errorf("%d requests are listed as failed, want 2", n)
	}
}

// What a plugin denies, it counts and lets pass in log-only mode.
func TestEveryDenialInLogOnlyMode(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	shared := newSecureGateway(t)

	for _, plugin := range plugins.All {
		if plugin.CheckLogOnly() != nil {
			continue
		}
		for _, d := range plugintest.Of(t, plugin.Name).Denials {
			t.Run(path.Join(plugin.Name, d.Variant), func(t *testing.T) {
				g := shared.in(t)
				setup := g.start(t, plugin.Name, &d.Setup)
				setup.configs[plugin.Name] += `,"log_only":true`
				for _, p := range protocolsOf(plugin, &d) {
					if p.kind == "websocket" && d.Denied.Body != "" {
						continue
					}
					if d.With["ai-proxy"] != "" && slices.Contains(d.Refuses, p.kind) {
						continue // the proxy refuses the protocol
					}

					g.serveShape(routeShapes[0], p, setup, nil)
					for range 2 {
						if r := g.sendAs(p, userRequest{Request: d.Denied, user: "alice"}); !r.served {
							t.Errorf("%v: got %s, want the upstream's response", p, r.status)
						}
					}

					metric := string(g.plans.Current().AppendLogOnlyMetrics(nil))
					counted := strings.HasSuffix(metric, "} 1\n") || strings.HasSuffix(metric, "} 2\n")
					if !counted && p.kind != "grpc" { // the body of a call that is still sending is not checked
						t.Errorf("%v: metric %q, want a refusal", p, metric)
					}
				}
			})
		}
	}
}

func TestLogOnlyBesideOtherConfigs(t *testing.T) {
	t.Parallel()
	panicking := &pdk.Plugin{
		Name: "panicking", OnlyRefuses: true, Schema: &schema.Schema{Name: "panicking", Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig()}},
		Build: pdk.Build(func(pdk.Env, struct{}) (pdk.Phases, error) {
			return pdk.Phases{HeaderFilter: func(*pdk.Exchange) error { panic("bug") }}, nil
		}),
	}

	const limit, logOnly = `"name":"rate-limiting","config":{"year":%d}%s`, `,"log_only":true`
	alice := fmt.Sprintf(`,"consumer":{"id":%q}`, numberedID(1))
	const broken = `"name":"rate-limiting","route":1,"log_only":true,"config":{"year":1},"condition":"("`
	for name, c := range map[string]struct {
		plugins []string
		// want has the status, RateLimit-Limit and body of three responses.
		want     string
		refusals int
	}{
		"no headers":                       {[]string{fmt.Sprintf(limit, 1, logOnly)}, "200//,200//,200//,", 2},
		"a wider config still enforces":    {[]string{fmt.Sprintf(limit, 1, logOnly+`,"route":1`), fmt.Sprintf(limit, 2, "")}, "200/2/,200/2/,429/2,", 2},
		"counters are separate":            {[]string{fmt.Sprintf(limit, 1, logOnly+alice), fmt.Sprintf(limit, 2, "")}, "200/2/,200/2/,429/2,", 2},
		"a route's config overrides it":    {[]string{fmt.Sprintf(limit, 1, logOnly), fmt.Sprintf(limit, 2, `,"route":1`)}, "200/2/,200/2/,429/2,", 0},
		"a consumer's config overrides it": {[]string{fmt.Sprintf(limit, 1, logOnly), fmt.Sprintf(limit, 2, alice)}, "200/2/,200/2/,429/2,", 0},
		"held back":                        {[]string{broken, fmt.Sprintf(limit, 2, "")}, "200/2/,200/2/,429/2,", 0},
		"no forged groups":                 {[]string{`"name":"acl","config":{"allow":["a"]}` + logOnly}, "200//,200//,200//,", 3},
		"panic":                            {[]string{`"name":"panicking"` + logOnly}, "200//,200//,200//,", 3},
		"authentication":                   {[]string{`"name":"jwt"` + logOnly}, "503/,503/,503/,", 0},
	} {
		t.Run(name, func(t *testing.T) {
			g := newRecordingGateway(t, 0, panicking)
			g.servePlugins(t, append(c.plugins, `"name":"key-auth"`)...)

			got := ""
			for range 3 {
				r := g.get("/", "apikey: "+secret, "X-Consumer-Groups: x")
				got += fmt.Sprint(r.StatusCode, "/", r.Header.Get("RateLimit-Limit"))
				if r.StatusCode == http.StatusOK {
					got += "/" + r.body
				}
				got += ","
			}

			if got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
			if metric := string(g.plans.Current().AppendLogOnlyMetrics(nil)); metric != "" && !strings.HasSuffix(metric, fmt.Sprintln("}", c.refusals)) {
				t.Errorf("metric %q, want %d", metric, c.refusals)
			}
			testkit.WaitFor(t, "the records", func() bool {
				return len(g.recent.Find(&requestlog.Query{Outcome: requestlog.WouldRefuse, Limit: 9})) == c.refusals
			})
		})
	}
}

func TestLogOnlyStreamUntilEnforced(t *testing.T) {
	t.Parallel()
	g := newRecordingGateway(t, 0)
	g.serve(g.put("routes", 1, `"protocols":["tcp"],"sources":[{"ip":"192.0.2.1"}]`))
	for _, want := range []int{503, 403} { // the route has no service
		g.apply(g.put("plugins", 1, `"name":"ip-restriction","protocols":["tcp"],"config":{"deny":["192.0.2.1"]},"log_only":%t`, want != 403))
		x := &pdk.Exchange{Request: pdk.Request{Scheme: "tcp", Peer: netip.MustParseAddrPort("192.0.2.1:9")}}
		g.proxy.Stream(t.Context(), x, stubStreamClient{})
		if x.Response.Status != want {
			t.Errorf("status %d, want %d", x.Response.Status, want)
		}
	}
	g.await(requestlog.Query{Outcome: requestlog.WouldRefuse})
}
