package proxy_test

import (
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/testnet"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

const (
	termination = `"name":"request-termination","config":{"status_code":451}`
	forConsumer = `"consumer":{"id":"` + plugintest.ConsumerID + `"}`
	forGroup    = `"consumer_group":{"id":"` + goldID + `"}`
	// anonymousLogin makes the consumer of the fixture the caller of each request without a key.
	anonymousLogin = `"name":"key-auth","config":{"anonymous":"` + plugintest.ConsumerID + `"}`
)

// No plugin serves a consumer whom request-termination refuses, or calls a backend for them.
func TestNoPluginServesARefusedConsumer(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	backend := testnet.NewUnstartedServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls.Add(1) }))
	backend.Start()
	defer backend.Close()
	fixture := newPluginFixture(t, backend.Listener.Addr())
	g := newGateway(t, nil)

	const body = `{"jsonrpc":"2.0","id":1,"method":"ping","messages":[{"role":"user","content":"a"}]}`
	const headers = " HTTP/1.1\r\nHost: a\r\nAccept: application/json, text/event-stream\r\n"
	requests := map[string]string{
		"call":   fmt.Sprintf("POST /%sContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", headers, len(body), body),
		"models": "GET /v1/models" + headers + "\r\n",
	}
	const byName = termination + `,"condition":"consumer.username == \"c\""`
	const unusedGeneral = `"name":"request-termination","config":{"trigger":"x-unused"}`

	for _, c := range pluginCases(t) {
		p := g.plugins.ByName(c.plugin())
		if p.Name == "key-auth" || p.Traits.EndsRequests {
			continue
		}
		for setup, configs := range map[string][]string{
			"consumer":        {termination + "," + forConsumer},
			"condition":       {byName},
			"empty ordering":  {byName + `,"ordering":{}`},
			"after the login": {byName + `,"ordering":{"after":{"access":["key-auth"]}}`},
			"group":           {termination + "," + forGroup},
			"general config":  {termination + "," + forConsumer, unusedGeneral},
			"ordered general": {termination + "," + forConsumer, unusedGeneral + "," + beforeLogin},
		} {
			changes := append(fixture.entities(g, &c, "http", backend.URL),
				g.change("consumer_groups", map[string]any{"id": goldID, "name": "gold"}),
				g.put("consumer_group_consumers", 1, forConsumer+","+forGroup),
				g.put("plugins", 1, anonymousLogin))
			for i, members := range configs {
				changes = append(changes, g.put("plugins", 2+i, "%s", members))
			}
			g.serve(changes...)

			for name, request := range requests {
				r := g.do(request)
				if n := calls.Swap(0); n > 0 || r.StatusCode/100 != 4 { // the plugin may refuse the request too
					t.Errorf("%s, %s, %s: got %d after %d backend calls, want a refusal and none", c.name, setup, name, r.StatusCode, n)
				}
			}
		}
	}
}

func TestRefusalOfAConsumerLeavesTheRestOfTheChain(t *testing.T) {
	t.Parallel()
	backend := testnet.NewUnstartedServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	backend.Start()
	defer backend.Close()
	g := newGateway(t, nil)
	function := newPluginFixture(t, backend.Listener.Addr()).Expand(plugintest.Of(t, "azure-functions").Cases[0].Config)
	onFunction := fmt.Sprintf(`"name":"azure-functions","config":%s,"condition":"http.path == \"/function\""`, function)
	common := []config.Change{
		g.change("consumers", map[string]any{"id": plugintest.ConsumerID, "username": "anonymous"}),
		g.put("consumers", 1, `"username":"alice"`),
		g.put("keyauth_credentials", 1, `"key":"alice","consumer":{"id":%q}`, numberedID(1)),
		g.put("services", 1, `"url":%q`, backend.URL),
		g.put("routes", 1, `"paths":["/"],"service":1`),
		g.put("plugins", 1, anonymousLogin),
		g.put("plugins", 2, "%s", onFunction),
	}

	for name, c := range map[string]struct {
		configs []string
		// want has the statuses of /function and /other for the anonymous consumer, and then for alice.
		want []int
	}{
		"others are served": {[]string{termination + "," + forConsumer}, []int{451, 451, 200, 200}},
		"a general config closes the function too": {
			[]string{termination + "," + forConsumer, `"name":"request-termination"`},
			[]int{451, 451, 503, 503},
		},
		"a general config can be ordered": {
			[]string{`"name":"request-termination","ordering":{"before":{"access":["*"]}}`},
			[]int{503, 503, 503, 503},
		},
		"a condition picks the requests": {
			[]string{termination + `,"condition":"consumer.username == \"anonymous\""`},
			[]int{451, 451, 200, 200},
		},
		"a condition obeys its ordering": {
			[]string{termination + `,"condition":"consumer.username == \"anonymous\"","ordering":{"after":{"access":["azure-functions"]}}`},
			[]int{200, 451, 200, 200},
		},
		"a later plugin can set the trigger": {
			[]string{
				`"name":"request-termination","config":{"status_code":451,"trigger":"x-late"},` + forConsumer,
				`"name":"request-transformer","config":{"add":{"headers":["x-late:1"]}},"ordering":{"after":{"access":["azure-functions"]}}`,
			},
			[]int{200, 451, 200, 200},
		},
	} {
		g.serve(common...)
		for i, members := range c.configs {
			g.apply(g.put("plugins", 3+i, "%s", members))
		}

		var got []int
		for _, header := range []string{"X-No-Key: 1", "Apikey: alice"} {
			got = append(got, g.get("/function", header).StatusCode, g.get("/other", header).StatusCode)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestTraceListsARefusalWithTwoStepsOnce(t *testing.T) {
	t.Parallel()
	g := newRecordingGateway(t, 0)
	g.servePlugins(t, `"name":"ai-mcp-proxy","config":{"mode":"conversion-listener","tools":[{"description":"a"}]}`,
		`"name":"request-transformer","config":{"add":{"headers":["x-late:1"]}},"condition":"http.path == \"/late\""`,
		termination+`,"condition":"http.path == \"/closed\" || has(http.headers.x_late)"`)
	if err := g.proxy.Traces.Start(requestlog.Trace{ID: "t", Route: numberedID(1), Count: 3, Timeout: 3600}); err != nil {
		t.Fatal(err)
	}

	const summary = "451 refused plugin | request-termination: configured to end the request"
	const refused = "refused [responded with 451: configured to end the request]"
	for _, c := range []struct{ path, summary, want string }{
		{"/closed", summary, refused},
		{"/late", summary, refused},
		{"/open", "200 succeeded upstream | the request succeeded", "skipped [its condition is not met]"},
	} {
		var got []string
		for _, s := range g.expectFor(g.get(c.path).Response, c.summary).Steps {
			if s.Name == "request-termination" {
				got = append(got, fmt.Sprint(s.Result, " ", s.Notes))
			}
		}
		if !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s: got %q, want %q", c.path, got, c.want)
		}
	}
}
