package proxy_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func inNamespace(name string) string {
	return fmt.Sprintf(`"tags":[%q,%q]`, entity.ControllerTag, entity.NamespaceTagPrefix+name)
}

// A tenant's tool cannot use its client's certificate on the route of another tenant.
func TestToolStaysWithItsTenant(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	login := plugintest.Of(t, "mtls-auth").Logins[0]
	setup := g.start(t, "mtls-auth", &login.Setup)

	const listener = `"name":"ai-mcp-proxy","route":20,"config":{"mode":"conversion-listener","tools":[{"name":"t","description":"d","path":"/bank"}]}`
	call := userRequest{Request: login.Request, user: "alice"}
	call.Body = `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"t"}}`

	for _, c := range []struct {
		name, tags, workspace string
		want                  bool
	}{
		{"the operator", `"tags":[]`, "", true},
		{"the same namespace", inNamespace("bank"), "", true},
		{"another namespace", inNamespace("games"), "", false},
		{"another workspace", `"tags":[]`, numberedID(22), false},
	} {
		tenant := []config.Change{g.put("routes", 20, `"paths":["/"],%s`, c.tags), g.put("plugins", 20, listener)}
		if c.workspace != "" {
			for i := range tenant {
				tenant[i].Body = fmt.Appendf(nil, `{"ws_id":%q,%s`, c.workspace, tenant[i].Body[1:])
			}
		}
		g.serve(slices.Concat(g.common, tenant, setup.changes(g, `"route":21`), []config.Change{
			g.put("workspaces", 22, `"name":"games"`),
			g.put("services", 21, `"url":"http://%s"`, setup.upstream),
			g.put("routes", 21, `"paths":["/bank"],"service":21,%s`, inNamespace("bank")),
		})...)

		r := g.sendAs(plainHTTP, call)
		if got := g.arrived("backend", r.id); !r.served || got != c.want {
			t.Errorf("a tool of %s: status %s, reached the upstream: %t, want 200 and %t", c.name, r.status, got, c.want)
		}
	}
}

// A tool's route with its own config gets the key that the listener's has hidden, unless no headers are forwarded.
func TestToolRouteChecksAHiddenKey(t *testing.T) {
	t.Parallel()
	for forward, want := range map[bool]string{true: "alice, key .", false: "HTTP 401"} {
		g := newGateway(t, nil)
		g.serveMCP(t, http.NotFound)
		api := testServer(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = fmt.Fprintf(w, "%s, key %s.", r.Header.Get("X-Consumer-Username"), r.Header.Get("Apikey"))
		})
		g.apply(
			g.put("services", 2, `"url":%q`, api),
			g.put("plugins", 1, `"name":"ai-mcp-proxy","route":1,"config":{"mode":"listener","server":{"tag":"mcp","forward_client_headers":%t}}`, forward),
			g.put("plugins", 20, `"name":"key-auth","route":1`),
			g.put("plugins", 21, `"name":"key-auth","route":2,"config":{"key_in_query":false}`),
		)
		g.wantMCP("/all", "alice", "tools/call", "add", 200, want)
	}
}

// However the listener names callers, a tool's rules hold as its own config means them.
func TestToolRulesHoldThroughEveryListener(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	g := newGateway(t, nil)
	g.serveMCP(t, http.NotFound)
	g.apply(g.parseEntities([]string{
		`plugins 20 "name":"key-auth","route":1`,
		`consumers 11 "username":"alice","custom_id":"a-1"`,
		`consumer_groups 13 "name":"staff"`,
		entity.GroupMembers.Kind() + ` 14 "consumer":@11,"consumer_group":@13`,
	})...)

	const byDefault = `"consumer_identifier":"username"`
	namesOfAlice := map[string]string{
		byDefault:                             "alice",
		`"consumer_identifier":"custom_id"`:   "a-1",
		`"consumer_identifier":"consumer_id"`: numberedID(11),
		`"include_consumer_groups":true`:      "staff",
	}

	check := func(own, list, name string, alice, bob int) {
		t.Helper()
		const plugin = `"name":"ai-mcp-proxy","route":%d,"tags":["mcp"],"config":{"mode":%q,%s,"tools":[{"name":"t","description":"d"}],"default_acl":[{%q:[%q]}]}`
		g.apply(g.put("plugins", 2, plugin, 2, "conversion-only", own, list, name), g.put("plugins", 3, plugin, 3, "passthrough-listener", own, list, name))
		for _, tool := range []string{"t", "old_drop"} {
			g.wantMCP("/all", "alice", "tools/call", tool, alice, "")
			g.wantMCP("/all", "bob", "tools/call", tool, bob, "")
		}
	}

	for outer, outerName := range namesOfAlice {
		g.apply(g.put("plugins", 1, `"name":"ai-mcp-proxy","route":1,"config":{"mode":"listener","server":{"tag":"mcp"},%s}`, outer))
		for own, name := range namesOfAlice {
			t.Logf("listener %s, tool %s", outer, own)
			check(own, "deny", name, 403, 200)
			check(own, "deny", outerName, 403, 200)
			if own == byDefault {
				name = outerName
			}
			check(own, "allow", name, 200, 403)
		}
		check(`"acl_attribute_type":"oauth_access_token","access_token_claim_field":"scope"`, "allow", outerName, 403, 403)
	}
}

func TestToolCallHasNoMoreAuthority(t *testing.T) {
	t.Parallel()
	const (
		hiddenKey = `plugins 20 "name":"key-auth"`
		oauth     = `plugins 20 "name":"oauth2","config":{"enable_client_credentials":true,"global_credentials":true}`
		app       = `oauth2_credentials 21 "consumer":@11,"name":"app"`
		token     = `oauth2_tokens 22 "credential":@21,"access_token":"alice","expires_in":0`
		forged    = `"parameters":[{"name":"X-Consumer-Username","in":"header","schema":{"default":"root"}}]`
		plain     = `"method":"GET"`
	)

	for _, c := range []struct {
		name, tool, want string
		entities         []string
	}{
		{"a hidden key", plain, "alice, key .", []string{hiddenKey}},
		{"the tool's own key", `"headers":{"apikey":["bob"]}`, "bob, key .", []string{hiddenKey}},
		{"the tool's revoked key", `"query":{"apikey":["gone"]}`, "HTTP 401", []string{hiddenKey}},
		{"an argument names a consumer", forged, "alice,", []string{`plugins 20 "name":"key-auth","route":1`}},
		{"another config", plain, "HTTP 401", []string{hiddenKey, `plugins 21 "name":"key-auth","route":2,"config":{"key_names":["other"]}`}},
		{"a global token", plain, "alice,", []string{oauth, app, token}},
		{"a token of the listener's service", plain, "HTTP 401", []string{oauth, app, token + `,"service":1`}},
		{"an ACL", plain, "HTTP 403", []string{hiddenKey, `plugins 21 "name":"acl","route":2,"config":{"allow":["staff"]}`}},
		{"an anonymous caller", plain, "HTTP 401", []string{
			`plugins 20 "name":"key-auth","route":1,"config":{"key_names":["none"],"anonymous":"bob"}`,
			`plugins 21 "name":"acl","route":2,"config":{"deny":["banned"]}`,
		}},
		{"the consumer's own config", plain, "HTTP 403", []string{
			`plugins 20 "name":"key-auth","route":1`,
			`plugins 21 "name":"ip-restriction","route":2,"config":{"allow":["192.0.2.1"]}`,
			`plugins 22 "name":"ip-restriction","consumer":@11,"config":{"deny":["192.0.2.2"]}`,
			`plugins 23 "name":"ip-restriction","consumer":@11,"service":2,"config":{"deny":["192.0.2.2"]}`,
		}},
		{"a limit of each route", plain, "HTTP 429", []string{
			`plugins 20 "name":"rate-limiting","route":1,"config":{"year":1}`,
			`plugins 21 "name":"rate-limiting","route":2,"config":{"year":1}`,
		}},
		{"a global limit by service", plain, "HTTP 429", []string{`plugins 20 "name":"rate-limiting","config":{"year":1,"limit_by":"service"}`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := newGateway(t, nil)
			g.serveMCP(t, http.NotFound)
			api := testServer(t, func(w http.ResponseWriter, r *http.Request) {
				_, _ = fmt.Fprintf(w, "%s, key %s.", r.Header.Get("X-Consumer-Username"), r.Header.Get("Apikey"))
			})
			const tool = `"name":"ai-mcp-proxy","route":2,"tags":["mcp"],"config":{"mode":"conversion-only","tools":[{"name":"t","description":"d",%s}]}`
			g.apply(append(g.parseEntities(c.entities), g.put("services", 2, `"url":%q`, api), g.put("plugins", 2, tool, c.tool))...)

			g.get("/api") // uses up a limit
			r := g.do(mcpPost("/all?apikey=alice&access_token=alice", `"method":"tools/call","params":{"name":"t"}`))
			if !strings.Contains(r.body, c.want) {
				t.Errorf("got %d %s, want %q", r.StatusCode, r.body, c.want)
			}
		})
	}
}
