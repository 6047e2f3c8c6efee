package proxy_test

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// With each plugin that changes requests and each cache, no client gets the response to a request that the
// gateway sent differently, and a repeated request hits.
func TestEveryRequestChangeWithEveryCache(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	g := newSecureGateway(t)
	for _, p := range plugins.All {
		for _, change := range plugintest.Of(t, p.Name).Changes {
			if change.Skip == "" {
				t.Run(path.Join(p.Name, change.Variant), func(t *testing.T) { g.in(t).checkChange(t, p.Name, &change) })
			}
		}
	}
}

func (g *secureGateway) checkChange(t *testing.T, name string, change *plugintest.Change) {
	serve := g.startChange(t, name, change)
	serve()
	if alice := g.upstreamRequestOf("alice", change.Body); alice == "" || alice == g.upstreamRequestOf("bob", change.Body) {
		t.Fatalf("the upstream received %q for alice, want a request that differs from bob's", alice)
	}

	want := cacheOutcomes[cmp.Or(change.Cached, "apart")]
	for _, cache := range plugins.All {
		setup := plugintest.Of(t, cache.Name).Cache
		if setup == nil {
			continue
		}

		settings := withMembers(t, string(setup.Config), map[string]any{"request_method": []string{"GET", "POST"}, "vary_query_params": []string{"page"}})
		for _, c := range []struct{ ordering, first, second string }{
			{"null", "alice", "bob"},
			{"null", "bob", "alice"},
			{fmt.Sprintf(`{"after":{"access":[%q]}}`, name), "bob", "alice"},
			{`{"before":{"access":["cors"]}}`, "alice", "bob"},
		} {
			serve(
				g.put("plugins", g.next(), `"name":"cors"`),
				g.put("plugins", g.next(), `"name":%q,"config":%s,"ordering":%s`, cache.Name, settings, c.ordering),
			)

			users := []string{c.first, c.second, c.first, c.second}
			got := g.cacheOutcomesOf(users, change.Body)
			if change.Cached == "never" && !strings.Contains(fmt.Sprint(got), "Hit") {
				continue
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s with ordering %s: %s got %q, want %q", cache.Name, c.ordering, users, got, want)
			}
		}
	}
}

// ordering makes a cache disregard the headers of the plugin that it names, but not its choice of upstream.
func TestCacheOrderedBeforeAChange(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	for code, cached := range map[string]string{
		"kong.service.request.set_header('X-Nonce', kong.request.get_header('X-Request-Id'))": "together",
		"kong.service.request.set_raw_query('n=' .. kong.request.get_header('X-Request-Id'))": "together",
		"kong.service.request.set_path('/' .. kong.request.get_header('X-User'))":             "apart",
	} {
		setup := plugintest.Setup{Config: plugintest.JSON(fmt.Sprintf(`{"access":[%q]}`, code))}
		serve := g.startChange(t, "post-function", &plugintest.Change{Setup: setup})
		serve(g.put("plugins", g.next(), `"name":"proxy-cache","config":{"strategy":"memory"},"ordering":{"before":{"access":["post-function"]}}`))
		if got := g.cacheOutcomesOf([]string{"alice", "bob", "alice", "bob"}, ""); !slices.Equal(got, cacheOutcomes[cached]) {
			t.Errorf("%s: got %q, want %q", code, got, cacheOutcomes[cached])
		}
	}
}

// A second lookup keeps apart what the first did, although a plugin has removed the difference.
func TestSecondLookupKeepsVaryHeaders(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	setup := plugintest.Setup{Config: `{"rename":{"headers":["X-User:X-Tenant"]},"replace":{"uri":"/b"},"http_method":"POST"}`}
	serve := g.startChange(t, "request-transformer", &plugintest.Change{Setup: setup})
	serve(g.put("plugins", g.next(),
		`"name":"proxy-cache","config":{"strategy":"memory","vary_headers":["X-User"]},"ordering":{"before":{"access":["request-transformer"]}}`))
	if got := g.cacheOutcomesOf([]string{"alice", "bob", "alice", "bob"}, ""); !slices.Equal(got, cacheOutcomes["apart"]) {
		t.Errorf("got %q, want %q", got, cacheOutcomes["apart"])
	}
}

// An entry stays valid beside plugins that change nothing.
func TestUnchangedRequestKeepsItsCacheEntry(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	serve := g.startChange(t, "proxy-cache", &plugintest.Change{Setup: plugintest.Setup{Config: `{"strategy":"memory"}`}})
	serve()
	g.sendNamed("alice", "")
	for _, plugin := range []string{
		`"name":"correlation-id"`, `"name":"request-transformer"`, `"name":"canary","config":{"percentage":0,"upstream_uri":"/b"}`,
		`"name":"request-termination","config":{"trigger":"X-Deny"}`,
	} {
		g.apply(g.put("plugins", g.next(), "%s", plugin))
		if got := g.sendNamed("bob", "").header.Get("X-Cache-Status"); got != "Hit" {
			t.Errorf("after adding %s: got %q, want Hit", plugin, got)
		}
	}
}

// A plugin needs changes in its manifest if its source writes to the request, or one of its cases changes it.
func TestEveryRequestChangeIsDeclared(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	const body = `{"a":1,"messages":[{"role":"user","content":"a"}]}`
	g := newSecureGateway(t)
	for _, p := range plugins.All {
		m := plugintest.Of(t, p.Name)
		if len(m.Changes) > 0 || m.Cache != nil || p.Role == pdk.RoleAuthentication { // logins cover the last kind
			continue
		}
		if write := requestWrite.FindString(pluginSource(t, p.Name)); write != "" {
			t.Errorf("%s.yaml needs changes, because the plugin's source has %q", p.Name, write)
		}
		for _, c := range m.Cases {
			serve := g.startChange(t, p.Name, &plugintest.Change{Setup: plugintest.Setup{Config: c.Config}, OnlyAlice: true, Global: true})
			serve()
			if with := g.upstreamRequestOf("alice", body); with != "" && with != g.upstreamRequestOf("bob", body) {
				t.Errorf("%s.yaml needs changes, because the plugin sent %s", p.Name, with)
			}
		}
	}
}

var requestWrite = regexp.MustCompile(`Request\.Header\.(Set|Add|Del)|&x\.Upstream\n|x\.SetBody|AfterAccess|` +
	`Upstream\.(Scheme|Host|Port|Method|Path|RawQuery|TLS)\w*(, \S+)* = `)

// pluginSource returns the Go source in a plugin's folder and in the engines that it imports, without tests.
func pluginSource(t *testing.T, name string) string {
	manifests, _ := filepath.Glob("../../../shared/plugins/*/" + name + ".yaml")
	sources := []string{sourceIn(t, filepath.Dir(manifests[0]))}
	for _, engine := range regexp.MustCompile(`shared/plugins/internal/\w+`).FindAllString(sources[0], -1) {
		if filepath.Base(engine) != "graphql" { // its one edit depends only on the client's body
			sources = append(sources, sourceIn(t, "../../../"+engine))
		}
	}
	return strings.Join(sources, "")
}

func sourceIn(t *testing.T, folder string) string {
	files, _ := filepath.Glob(folder + "/*.go")
	var source []byte
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(file, "_test.go") {
			source = append(source, text...)
		}
	}
	return string(source)
}

// startChange starts the servers of a setup. serve configures it on a new route, for which nothing is cached.
func (g *secureGateway) startChange(t *testing.T, name string, c *plugintest.Change) (serve func(more ...config.Change)) {
	upstream := g.startRecorder(t, "upstream", c.Upstream)
	peer := g.startRecorder(t, "peer", c.Peer).Listener.Addr().String()
	port := strings.TrimPrefix(peer, "127.0.0.1:")
	settings := plugintest.NewFixture(t, upstream.Listener.Addr()).Expand(cmp.Or(c.Config, "{}"))
	placeholders := strings.NewReplacer(`"$PEER_PORT"`, port, "$PEER_PORT", port, "$PEER", peer, "$SERVICE", numberedID(1))
	fields := fmt.Sprintf(`"name":%q,"config":%s`, name, placeholders.Replace(settings))
	if c.OnlyAlice {
		fields += `,"condition":"http.headers.x_user == \"alice\""`
	}
	if !c.Global {
		fields += `,"service":1`
	}
	entities := []config.Change{g.put("services", 1, `"url":%q`, upstream.URL), g.put("plugins", g.next(), "%s", fields)}
	for kind, texts := range c.Entities {
		for _, text := range texts {
			o, err := schema.DecodeObject([]byte(placeholders.Replace(string(text))))
			if err != nil {
				t.Fatal(err)
			}
			entities = append(entities, g.change(kind, o))
		}
	}
	return func(more ...config.Change) {
		route := []config.Change{g.put("routes", g.next(), `"paths":["/"],"service":1`)}
		g.serve(slices.Concat(g.common, entities, route, more)...)
	}
}

// startRecorder starts a server that keeps the last request in arrivals, without what always differs between clients.
func (g *secureGateway) startRecorder(t *testing.T, role string, response plugintest.Response) *httptest.Server {
	return h2cServer(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		h := maps.Clone(r.Header)
		for _, name := range []string{"X-User", "X-Request-Id", "X-Kong-Request-Id"} {
			h.Del(name)
		}
		g.arrivals.Store("last", fmt.Sprintln(role, r.Method, r.Host, r.RequestURI, h, string(body)))
		w.Header().Set("X-Response-To", r.Header.Get("X-Request-Id"))
		templateHandler(t, response)(w, r)
	})
}

func (g *secureGateway) sendNamed(user, body string) userResult {
	request := plugintest.Request{Headers: map[string]string{"X-User": user}, Body: strings.ReplaceAll(body, "$USER", user)}
	return g.sendAs(plainHTTP, userRequest{Request: request})
}

// upstreamRequestOf describes what the gateway sends for a user. It returns "" if the gateway sends nothing.
func (g *secureGateway) upstreamRequestOf(user, body string) string {
	g.arrivals.Store("last", "")
	g.sendNamed(user, body)
	last, _ := g.arrivals.Load("last")
	return last.(string)
}

// cacheOutcomesOf sends a request for each user, and returns the outcomes in the form of cacheOutcomes.
func (g *secureGateway) cacheOutcomesOf(users []string, body string) (outcomes []string) {
	var ids []string
	for _, user := range users {
		r := g.sendNamed(user, body)
		ids = append(ids, r.id)
		outcomes = append(outcomes, fmt.Sprintf("%s %s %d", r.status, r.header.Get("X-Cache-Status"), slices.Index(ids, r.header.Get("X-Response-To"))+1))
	}
	return outcomes
}
