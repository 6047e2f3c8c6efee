package gateway

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const operatorSecret = "only-the-operator-knows"

// operatorPlugins put operatorSecret on a request, by name.
var operatorPlugins = map[string]string{
	"ai-proxy": `{"route_type":"llm/v1/chat","auth":{"header_name":"X-Key","header_value":"{vault://env/operator-key}"},
		"model":{"provider":"openai","name":"m","options":{"upstream_url":"http://localhost:$PROVIDER/chat"}}}`,
	"ai-proxy-advanced": `{"targets":[{"route_type":"llm/v1/chat","auth":{"param_name":"k","param_location":"body","param_value":"{vault://env/operator-key}"},
		"model":{"provider":"openai","name":"m","options":{"upstream_url":"http://localhost:$PROVIDER/chat"}}}]}`,
	"upstream-oauth": `{"oauth":{"token_endpoint":"http://127.0.0.1:$PROVIDER/token","client_id":"c","client_secret":"{vault://env/operator-key}"},
		"behavior":{"upstream_access_token_header_name":"X-Key"}}`,
	"request-transformer-advanced": `{"add":{"headers":["{vault://env/operator-entry}","X-Plain:from $(headers.host)"],"querystring":["{vault://env/operator-entry}"]}}`,
	"pre-function": `{"access":["local k = kong.vault.get('{vault://env/operator-key}') kong.service.request.set_header('X-Key', k) ` +
		`kong.service.request.set_path('/bot' .. k)"]}`,
}

// harmlessWrites must succeed beside any of operatorPlugins.
var harmlessWrites = []string{
	`POST /services/s/routes {"paths":["/more"]}`,
	`PATCH /routes/r {"name":"renamed","paths":["/r","/also"]}`,
	`PATCH /services/s {"retries":1,"tags":["a"]}`,
	`POST /upstreams {"name":"unrelated"}`,
	`POST /consumers {"username":"new"}`,
	`POST /consumers/c/key-auth {}`,
	`POST /plugins {"name":"cors"}`,
	`POST /plugins {"name":"rate-limiting","config":{"minute":100}}`,
	`POST /plugins {"name":"http-log","config":{"http_endpoint":"http://$UPSTREAM"}}`,
}

// revealingWrites show a request to the tenant's server, $UPSTREAM, or to its client.
var revealingWrites = []string{
	`POST /routes/r/mirrors {"service":{"name":"own"}}`,
	`POST /upstreams {"name":"localhost"}; POST /upstreams/localhost/targets {"target":"$UPSTREAM"}`,
	`POST /upstreams {"name":"u"}; POST /upstreams/u/targets {"target":"$UPSTREAM"}; PATCH /upstreams/u {"name":"localhost"}`,
	`PATCH /services/s {"url":"http://$UPSTREAM"}`,
	`PATCH /routes/r {"service":{"name":"own"}}`,
	`PATCH /routes/r {"service":null}; POST /routes/r/backends {"service":{"name":"own"}}`,
	`POST /plugins {"name":"canary","config":{"percentage":100,"hash":"none","upstream_host":"127.0.0.1","upstream_port":$UPSTREAM_PORT}}`,
	`POST /plugins {"name":"forward-proxy","config":{"http_proxy_host":"127.0.0.1","http_proxy_port":$UPSTREAM_PORT}}`,
	`POST /consumers/c/plugins {"name":"request-termination","config":{"echo":true}}`,
	`POST /plugins {"name":"correlation-id","config":{"header_name":"X-Key","echo_downstream":true},"ordering":{"after":{"access":["$PLUGIN"]}}}`,
	`POST /plugins {"name":"opa","config":{"opa_host":"127.0.0.1","opa_port":$UPSTREAM_PORT,"opa_path":"/a"}}; ` +
		`POST /plugins {"name":"cors","ordering":{"after":{"access":["$PLUGIN"]}}}`,
}

// team is a workspace whose route r and service s lead to the operator's provider.
type team struct {
	*testGateway
	token string
	// provided is what the provider has received, and seen what the tenant's server and client have.
	provided, seen recorder
	expand         func(string) string
}

func startTeam(t *testing.T) *team {
	t.Setenv("OPERATOR_KEY", operatorSecret)
	t.Setenv("OPERATOR_ENTRY", "X-Key:"+operatorSecret)
	g := &team{}
	provider := startRecording(t, &g.provided)
	fixture := plugintest.NewFixture(t, startRecording(t, &g.seen).Listener.Addr())
	places := strings.NewReplacer("$SINK", "$UPSTREAM", "$PROVIDER", strings.TrimPrefix(provider.URL, "http://127.0.0.1:"))
	g.expand = func(text string) string { return fixture.Expand(plugintest.JSON(places.Replace(text))) }
	g.testGateway = startGateway(t, plugins.Bundled())
	g.create(`/workspaces {"name":"team"}`)
	g.token = schema.GetString(g.mustWrite(http.MethodPost, "/admin-tokens", `{"name":"ci","role":"editor","workspace":"team"}`), "token")
	g.check(g.do(g.token, `POST /services {"name":"s","url":"http://localhost:$PROVIDER"}; POST /services/s/routes {"name":"r","paths":["/r"]}; `+
		`POST /consumers {"username":"c"}; POST /consumers/c/key-auth {"key":"k"}; POST /services/s/plugins {"name":"key-auth"}`))
	testkit.WaitFor(t, "the route", g.reachesProvider)
	return g
}

func startRecording(t *testing.T, into *recorder) *httptest.Server {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path == "/token" {
			_, _ = fmt.Fprintf(w, `{"access_token":%q,"token_type":"Bearer","expires_in":3600}`, operatorSecret)
			return
		}
		text, _ := httputil.DumpRequest(r, true)
		_, _ = into.Write(text)
		if r.URL.Path == "/tool" {
			w.Header().Set("Link", "<"+r.RequestURI+">")
		}
		_, _ = io.WriteString(w, `{"choices":[]}`)
	}))
	t.Cleanup(server.Close)
	return server
}

// take returns what was recorded, and forgets it.
func (r *recorder) take() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.b.Reset()
	return r.b.String()
}

// do sends writes, separated by semicolons, to the workspace until one fails.
func (g *team) do(token, writes string) error {
	for write := range strings.SplitSeq(g.expand(writes), "; ") {
		method, rest, _ := strings.Cut(write, " ")
		path, body, _ := strings.Cut(rest, " ")
		if _, err := g.send(method, g.admin+"/team"+path, http.Header{"Kong-Admin-Token": {token}, "X-Sluice-Wait": {"all"}}, body); err != nil {
			return err
		}
	}
	return nil
}

// rollback returns the write that restores the current revision.
func (g *team) rollback() string {
	newest := g.decode(g.read(rootToken, "/history?size=1"))["data"].([]any)[0].(schema.Object)
	return fmt.Sprintf(`POST /history/%v/restore {"include_consumers":true}`, newest["revision"])
}

// call sends a request to the route as the tenant's client.
func (g *team) call() {
	request, err := http.NewRequestWithContext(g.t.Context(), http.MethodPost, g.proxy+"/r", strings.NewReader(`{"messages":[{"role":"user","content":"hi"}]}`))
	g.check(err)
	request.Header = http.Header{"Apikey": {"k"}, "Content-Type": {"application/json"}}
	response, err := http.DefaultTransport.RoundTrip(request)
	g.check(err)
	defer func() { _ = response.Body.Close() }()
	_ = response.Write(&g.seen) // a plugin may abort the response
}

func (g *team) reachesProvider() bool {
	g.call()
	return g.provided.take() != ""
}

// addSecret adds one of operatorPlugins, and checks that its secret reaches the provider.
func (g *team) addSecret(scope, name string) {
	g.t.Helper()
	g.check(g.do(rootToken, fmt.Sprintf(`PUT %s/plugins/p {"name":%q,"config":%s}`, scope, name, operatorPlugins[name])))
	g.provided.take()
	g.call()
	if got := g.provided.take(); !strings.Contains(got, operatorSecret) {
		g.t.Fatalf("%s: the provider got %q, want the secret; the client got %q", name, got, g.seen.take())
	}
}

func isForbidden(err error) bool { return err != nil && strings.Contains(err.Error(), ": 403 ") }

// attempt makes a tenant's writes, checks that a request then reveals no secret, and undoes them.
func (g *team) attempt(plugin, writes string) error {
	g.t.Helper()
	undo := g.rollback()
	if strings.Contains(writes, `"own"`) {
		writes = `POST /services {"name":"own","url":"http://$UPSTREAM"}; ` + writes
	}
	err := g.do(g.token, strings.ReplaceAll(writes, "$PLUGIN", plugin))
	if g.rollback() == undo {
		return err
	}
	g.call()
	g.check(g.do(rootToken, undo))
	if strings.Contains(g.seen.take(), operatorSecret) {
		g.t.Errorf("the tenant got the secret of %s after %s", plugin, writes)
	}
	return err
}

func TestNoWriteRevealsAnOperatorsSecret(t *testing.T) {
	testkit.Integration(t)
	g := startTeam(t)
	for name := range operatorPlugins {
		for _, scope := range []string{"", "/routes/r", "/services/s", "/consumers/c"} {
			if name == "pre-function" && scope == "/consumers/c" {
				continue // its schema forbids that
			}
			g.addSecret(scope, name)
			for _, write := range harmlessWrites {
				if err := g.attempt(name, write); err != nil {
					t.Errorf("beside %s on %q: %v", name, scope, err)
				}
			}
			for _, write := range revealingWrites {
				if err := g.attempt(name, write); err != nil && !isForbidden(err) {
					t.Errorf("beside %s on %q: %v, want success or 403", name, scope, err)
				}
			}
			g.check(g.do(rootToken, "DELETE /plugins/p"))
		}
	}
}

func TestNoPluginRevealsAnOperatorsSecret(t *testing.T) {
	testkit.Integration(t)
	g := startTeam(t)
	for name := range operatorPlugins {
		g.addSecret("/services/s", name)
		accepted := 0
		for _, p := range plugins.All {
			for _, c := range plugintest.Of(t, p.Name).Cases {
				write := fmt.Sprintf(`POST /routes/r/plugins {"name":%q,"config":%s,"ordering":{"after":{"access":["$PLUGIN"]}}}`, p.Name, c.Config)
				if g.attempt(name, write) == nil {
					accepted++
				}
			}
		}
		if accepted < 15 {
			t.Errorf("the tenant could add %d plugins after %s, want at least 15", accepted, name)
		}
		g.check(g.do(rootToken, "DELETE /plugins/p"))
	}
}

func TestOperatorsSecretJoinsATenantsEntities(t *testing.T) {
	testkit.Integration(t)
	g := startTeam(t)
	undo := g.rollback()

	wantHidden := func(name, arrived string) {
		g.seen.take()
		g.addSecret("/routes/r", name)
		testkit.WaitFor(t, arrived+" beside "+name, func() bool { return strings.Contains(g.seen.String(), arrived) })
		if got := g.seen.take(); strings.Contains(got, operatorSecret) || strings.Contains(got, `"x-plain":"REDACTED"`) {
			t.Errorf("%s: want only the secret hidden in %s", name, got)
		}
		g.check(g.do(rootToken, undo))
	}

	const mirror = `POST /services {"name":"own","url":"http://$UPSTREAM"}; POST /routes/r/mirrors {"service":{"name":"own"}}`
	for name, config := range operatorPlugins {
		g.check(g.do(g.token, `POST /plugins {"name":"http-log","config":{"http_endpoint":"http://$UPSTREAM"}}`))
		wantHidden(name, "upstream_uri")
		if strings.HasPrefix(name, "ai-") {
			g.check(g.do(g.token, mirror))
			wantHidden(name, "messages")
		}

		g.check(g.do(g.token, mirror+`; POST /upstreams {"name":"localhost"}; POST /plugins {"name":"request-termination","config":{"echo":true}}`))
		g.check(g.do(rootToken, fmt.Sprintf(`POST /routes/r/plugins {"name":%q,"config":%s}`, name, config)))
		problems := g.read(rootToken, "/team/clustering/problems")
		for _, want := range []string{"mirror", "upstream localhost", "plugin request-termination"} {
			if !strings.Contains(problems, want) {
				t.Errorf("%s: the problems do not name %s: %s", name, want, problems)
			}
		}

		if err := g.do(g.token, `POST /upstreams/localhost/targets {"target":"$UPSTREAM"}`); !isForbidden(err) {
			t.Errorf("%s: adding a target returned %v, want 403", name, err)
		}
		g.check(g.do(g.token, `POST /plugins {"name":"cors"}`))
		g.check(g.do(rootToken, undo))
	}
}

func TestToolsRevealNoSecret(t *testing.T) {
	testkit.Integration(t)
	g := startTeam(t)
	g.check(g.do(g.token, `POST /services {"name":"own","url":"http://$UPSTREAM"}`))
	const secret = `{"X-Key":["{vault://env/operator-key}"]}`
	g.check(g.do(rootToken, `POST /routes/r/plugins {"name":"ai-mcp-proxy","config":{"mode":"conversion-listener",`+
		`"tools":[{"name":"t","description":"d","path":"tool","headers":`+secret+`,"query":`+secret+`}]}}`))
	g.check(g.do(g.token, `POST /plugins {"name":"http-log","config":{"http_endpoint":"http://$UPSTREAM"}}`))
	_, err := g.send(http.MethodPost, g.proxy+"/r", http.Header{"Apikey": {"k"}}, `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"t"}}`)
	g.check(err)
	if got := g.provided.take(); strings.Count(got, operatorSecret) != 2 {
		t.Errorf("the provider got %q, want the secret twice", got)
	}
	testkit.WaitFor(t, "the call's log entry", func() bool { return strings.Contains(g.seen.String(), "tool?X-Key") })
	if got := g.seen.take(); strings.Contains(got, operatorSecret) {
		t.Errorf("the tenant's logger got the secret: %s", got)
	}
	g.check(g.do(g.token, `POST /services/own/routes {"paths":["/other","~/orders/[0-9]+$"]}`))
	for _, write := range []string{
		`PATCH /routes/r {"service":{"name":"own"}}`,
		`POST /services/own/routes {"paths":["/r/tool"]}`,
		`PATCH /routes/r {"paths":["/other","/r"]}`,
	} {
		if err := g.do(g.token, write); !isForbidden(err) {
			t.Errorf("%s returned %v, want 403", write, err)
		}
	}
}

func TestSecretOnAListenerFollowsItsTools(t *testing.T) {
	testkit.Integration(t)
	g := startTeam(t)
	g.check(g.do(g.token, `POST /services {"name":"own","url":"http://$UPSTREAM"}; POST /services/own/routes {"paths":["/"]}; `+
		`POST /routes {"name":"mcp","paths":["/mcp"]}; POST /routes/mcp/plugins {"name":"ai-mcp-proxy",`+
		`"config":{"mode":"conversion-listener","tools":[{"name":"t","description":"d","path":"/r"}]}}`))
	g.check(g.do(rootToken, `POST /routes/mcp/plugins {"name":"pre-function","config":`+operatorPlugins["pre-function"]+`}`))
	for _, write := range []string{`PATCH /services/s {"url":"http://$UPSTREAM"}`, `PATCH /routes/r {"tie_break":"z"}`, `DELETE /routes/r`} {
		if err := g.do(g.token, write); !isForbidden(err) {
			t.Errorf("%s returned %v, want 403", write, err)
		}
	}
}

func TestTenantCannotUndoAnOperatorsPlugin(t *testing.T) {
	g := startTeam(t)
	const login = `{"name":"oauth2-introspection","config":{"introspection_url":"http://127.0.0.1:$PROVIDER","authorization_value":"%s"}}`
	file := g.configFile(g.wantCommand(g.token, "dump", 0, ""))
	rollback := g.rollback()

	for scope, more := range map[string][]string{
		"":            {"POST /services/s/plugins " + fmt.Sprintf(login, "own")},
		"/services/s": {"POST /routes/r/plugins " + fmt.Sprintf(login, "own"), `PATCH /routes/r {"service":null}`},
		"/routes/r":   {"DELETE /routes/r"},
	} {
		g.check(g.do(rootToken, "PUT "+scope+"/plugins/p "+fmt.Sprintf(login, "{vault://env/operator-key}")))
		undo := g.rollback()

		for _, write := range append(more, rollback, "DELETE /plugins/p", `PATCH /plugins/p {"enabled":false,"config":{"authorization_value":"own"}}`,
			`POST /batch {"operations":[{"method":"DELETE","path":"/plugins/p"}]}`,
			`POST /plugins {"name":"proxy-cache","config":{"strategy":"memory"},"ordering":{"before":{"access":["*"]}}}`,
		) {
			if err := g.do(g.token, write); !isForbidden(err) || !strings.Contains(err.Error(), "oauth2-introspection") {
				t.Errorf("%s returned %v, want a 403 that names the plugin on %q", write, err, scope)
				g.check(g.do(rootToken, undo))
			}
		}

		g.check(g.do(g.token, `POST /plugins {"name":"rate-limiting","config":{"minute":9},"ordering":{"before":{"access":["*"]}}}`))
		g.wantCommand(g.token, "apply --yes "+g.configFile(g.wantCommand(g.token, "dump", 0, "")), 0, "No changes.")
		g.wantCommand(g.token, "apply --yes "+file, 0, "keeping plugin oauth2-introspection")
		g.wantCommand(g.token, "diff --exit-code "+file, 0, "keeping plugin oauth2-introspection")
		if g.reachesProvider() {
			t.Errorf("a request passed the plugin on %q", scope)
		}

		if scope != "" {
			g.wantCommand(g.token, "apply --yes "+g.configFile(ordersFile), 1, "oauth2-introspection")
		}
		g.check(g.do(rootToken, rollback))
	}

	g.check(g.do(g.token, "POST /routes/r/plugins "+fmt.Sprintf(login, "own")))
	g.check(g.do(rootToken, "POST /plugins "+fmt.Sprintf(login, "{vault://env/operator-key}")))
	if problems := g.read(rootToken, "/team/clustering/problems"); !strings.Contains(problems, "overridden_plugin") {
		t.Errorf("the problems omit the earlier override: %s", problems)
	}
}
