package proxy_test

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

// Configs of the plugins that respond or call out. $PEER is the server that they call.
const (
	lambda = `"name":"aws-lambda","config":{"aws_region":"eu-west-1","aws_key":"k","aws_secret":"s","function_name":"f",` +
		`"host":"127.0.0.1","port":$PORT,"disable_https":true}`
	azure         = `"name":"azure-functions","config":{"appname":"127","hostdomain":"0.0.1:$PORT","functionname":"f","https":false}`
	redirection   = `"name":"redirect","config":{"location":"https://a.test"}`
	mcpListener   = `"name":"ai-mcp-proxy","config":{"mode":"conversion-listener","tools":[{"description":"a"}]}`
	mocks         = `"name":"mocking","config":{"api_specification":"{\"openapi\":\"3.0.3\",\"paths\":{\"/\":{\"get\":{\"responses\":{\"202\":{}}}}}}"}`
	page          = `"name":"request-termination","config":{"status_code":203}`
	model         = `"route_type":"llm/v1/chat","auth":{"header_name":"k","header_value":"v"},"model":{"provider":"openai","name":"m","options":{"upstream_url":"http://$PEER"}}`
	aiProxy       = `"name":"ai-proxy","config":{` + model + `}`
	aiTransformer = `"name":"ai-request-transformer","config":{"prompt":"p","llm":{` + model + `}}`
	upstreamOAuth = `"name":"upstream-oauth","config":{"oauth":{"token_endpoint":"http://$PEER","client_id":"a","client_secret":"b"}}`
)

// calledServer stands for a function, a model and a token endpoint.
type calledServer struct {
	calls  atomic.Int32
	expand func(config string) string
}

func newCalledServer(t *testing.T) *calledServer {
	t.Helper()
	s := new(calledServer)
	address := strings.TrimPrefix(testServer(t, func(w http.ResponseWriter, _ *http.Request) {
		s.calls.Add(1)
		_, _ = io.WriteString(w, `{"access_token":"t","choices":[{"message":{"role":"assistant","content":"{}"}}]}`)
	}), "http://")
	_, port, _ := net.SplitHostPort(address)
	s.expand = strings.NewReplacer("$PEER", address, "$PORT", port).Replace
	return s
}

// A request that a guard refuses gets that refusal beside every plugin that responds or calls out, and causes no call.
func TestARefusedRequestHasNoEffect(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	server := newCalledServer(t)
	pairs := 0
	for _, p := range plugins.All {
		if !pluginset.IsGuard(p) && !p.Traits.ChangesOnlyByLua {
			continue
		}
		for _, d := range plugintest.Of(t, p.Name).DenialsOrDefault() {
			t.Run(path.Join(p.Name, d.Variant), func(t *testing.T) { pairs += g.in(t).checkNoEffect(t, p.Name, d, server) })
		}
	}
	if pairs < 300 {
		t.Errorf("only %d pairs were tried", pairs)
	}
}

func (g *secureGateway) checkNoEffect(t *testing.T, guard string, d plugintest.Denial, server *calledServer) (pairs int) {
	setup := g.start(t, guard, &d.Setup)
	for _, responder := range []string{lambda, azure, redirection, mcpListener, mocks, page, aiProxy, aiTransformer, upstreamOAuth} {
		name := strings.Split(responder, `"`)[3]
		_, isInSetup := setup.configs[name]
		readsItsResult := (responder == aiTransformer && guard == "ai-prompt-guard") ||
			((responder == aiTransformer || responder == upstreamOAuth) && guard == "post-function")
		usesNoTokens := guard == "ai-rate-limiting-advanced" && (responder == redirection || responder == mcpListener) // it limits a model's
		if isInSetup || readsItsResult || usesNoTokens {
			continue
		}

		request := userRequest{Request: d.Denied, user: "alice"}
		switch responder {
		case mcpListener:
			request.Headers = map[string]string{"Mcp-Protocol-Version": "2025-06-18"}
			maps.Copy(request.Headers, d.Denied.Headers)
		case aiProxy:
			if request.Path != "" || request.Body != "" {
				continue
			}
			request.Path = "/v1/models"
		}

		changes, scope := g.routeWithSetup(setup)
		g.serve(changes...)
		if d.Repeated {
			g.sendAs(plainHTTP, request)
		}
		alone := g.sendAs(plainHTTP, request)
		if alone.status != strconv.Itoa(d.Status) || g.arrived("backend", alone.id) {
			continue // the guard judges the response, or this path
		}

		pairs++
		g.apply(g.put("plugins", g.next(), "%s,%s", server.expand(responder), scope))
		got := g.sendAs(plainHTTP, request)
		if calls := server.calls.Swap(0); got.status != alone.status || calls > 0 {
			t.Errorf("beside %s: got %s after %d calls, want %s and none", name, got.status, calls, alone.status)
		}
	}
	return pairs
}

const (
	deniedHere   = `"name":"ip-restriction","config":{"deny":["127.0.0.1"]}`
	twoAYear     = `"name":"rate-limiting","config":{"year":2}`
	forAlice     = `,"consumer":{"id":"$ALICE"}`
	forAnonymous = `,"consumer":{"id":"$ANONYMOUS"}`
	orAnonymous  = `"name":"key-auth","config":{"anonymous":"$ANONYMOUS"}`
	luaCheck     = `"name":"post-function","config":{"access":["if kong.request.get_header('X-Deny') then return kong.response.exit(418) end"]}`
	oauth        = `"name":"oauth2","config":{"enable_client_credentials":true,"enable_authorization_code":true,"provision_key":"p"}`
)

// serveStages serves a route with plugins. The consumers alice and bob have keys and applications of their names.
func (g *gateway) serveStages(url string, server *calledServer, configs []string) {
	g.t.Helper()
	entities := []string{
		`consumers 11 "username":"alice"`, `keyauth_credentials 21 "consumer":@11,"key":"alice"`,
		`consumers 12 "username":"bob"`, `keyauth_credentials 22 "consumer":@12,"key":"bob"`,
		`oauth2_credentials 31 "consumer":@11,"name":"a","client_id":"alice","client_secret":"s","redirect_uris":["https://a.test"]`,
		`oauth2_credentials 32 "consumer":@12,"name":"b","client_id":"bob","client_secret":"s"`,
		`consumers 13 "username":"anonymous"`,
	}
	route := int(stageRoutes.Add(1)) + 100 // a new route has new counters
	changes := append(g.parseEntities(entities), g.put("services", 1, `"url":%q`, url), g.put("routes", route, `"paths":["/"],"service":1`))
	ids := strings.NewReplacer("$ALICE", numberedID(11), "$ANONYMOUS", numberedID(13))
	for i, members := range configs {
		changes = append(changes, g.put("plugins", route*100+i, `%s,"route":%d`, ids.Replace(server.expand(members)), route))
	}
	g.serve(changes...)
}

var stageRoutes atomic.Int32

func TestStages(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	server := newCalledServer(t)
	url := testServer(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })

	const alice, bob, wrong, nobody = "Apikey: alice", "Apikey: bob", "Apikey: wrong", "X-None: 1"
	const kongPlaceholder = `"name":"request-termination","config":{"status_code":500,"message":"no existing backendRef provided"}`
	const ourPlaceholder = `"name":"request-termination","config":{"status_code":404},"tags":["sluice-placeholder"]`
	before := func(name string) string { return fmt.Sprintf(`,"ordering":{"before":{"access":[%q]}}`, name) }
	after := func(name string) string { return fmt.Sprintf(`,"ordering":{"after":{"access":[%q]}}`, name) }

	// The backend responds with 204, and a function with 200.
	for _, c := range []struct {
		name     string
		configs  []string
		requests []string
		want     []int
	}{
		{"a denied address learns nothing of keys", []string{keyAuth, deniedHere}, []string{wrong, alice}, []int{403, 403}},
		{
			"a consumer's allow list replaces the general one",
			[]string{keyAuth, deniedHere, `"name":"ip-restriction","config":{"allow":["127.0.0.1"]}` + forAlice},
			[]string{wrong, alice, bob},
			[]int{401, 204, 403},
		},
		{
			"an address rule's condition knows the consumer",
			[]string{keyAuth, deniedHere + `,"condition":"consumer.username == \"bob\""`},
			[]string{alice, bob},
			[]int{204, 403},
		},
		{"an ordering keeps an address rule behind the login", []string{keyAuth, deniedHere + after("key-auth")}, []string{wrong}, []int{401}},
		{
			"a limit that is ordered before an address rule stays behind the login",
			[]string{keyAuth, `"name":"ip-restriction","config":{"allow":["127.0.0.1"]}`, twoAYear + before("ip-restriction")},
			[]string{alice, alice, alice, bob},
			[]int{204, 204, 429, 204},
		},
		{"a page that is ordered before the login is open", []string{keyAuth, deniedHere, page + before("key-auth")}, []string{nobody}, []int{203}},

		{"a suspension uses up no quota", []string{keyAuth, twoAYear, termination + forAlice}, []string{alice, alice, alice, bob}, []int{451, 451, 451, 204}},
		{"a closed route uses up no quota", []string{keyAuth, twoAYear, termination}, []string{wrong, bob, bob, bob}, []int{401, 451, 451, 451}},
		{"guesses are limited", []string{orAnonymous, twoAYear, termination + forAnonymous}, []string{wrong, wrong, wrong, bob}, []int{451, 451, 429, 204}},
		{
			"a consumer's trigger spares it a general termination",
			[]string{keyAuth, termination, `"name":"request-termination","config":{"trigger":"x"}` + forAlice},
			[]string{alice, bob},
			[]int{204, 451},
		},
		{
			"a suspension precedes the limits beside an ordered general config",
			[]string{keyAuth, twoAYear, termination + forAlice, `"name":"request-termination","config":{"trigger":"x"}` + before("*")},
			[]string{alice, alice, alice, bob},
			[]int{451, 451, 451, 204},
		},

		{"a termination closes a function", []string{lambda, termination}, []string{nobody}, []int{451}},
		{"Lua checks a function's requests", []string{lambda, luaCheck}, []string{"X-Deny: 1", nobody}, []int{418, 200}},
		{"no redirect for the suspended", []string{keyAuth, redirection, termination + forAlice}, []string{alice, bob}, []int{451, 301}},
		{"no redirect for the anonymous", []string{orAnonymous, redirection, termination + forAnonymous}, []string{nobody, bob}, []int{451, 301}},
		{"a redirect needs no prompt", []string{redirection, aiProxy, aiTransformer}, []string{nobody}, []int{301}},
		{"a redirect over Kong's placeholder", []string{redirection, kongPlaceholder}, []string{nobody}, []int{301}},
		{"a function over Kong's placeholder", []string{lambda, kongPlaceholder}, []string{nobody}, []int{200}},
		{"a function over our placeholder", []string{lambda, ourPlaceholder}, []string{nobody}, []int{200}},
		{"mocking over our placeholder", []string{mocks, ourPlaceholder}, []string{nobody}, []int{202}},
		{"a fallback spares no guard", []string{lambda, luaCheck, ourPlaceholder}, []string{"X-Deny: 1"}, []int{418}},
		{"our placeholder alone", []string{ourPlaceholder}, []string{nobody}, []int{404}},
		{"a function over a page for all", []string{lambda, page}, []string{nobody}, []int{200}},
		{"a consumer's page over a function", []string{keyAuth, lambda, page + forAlice}, []string{alice, bob}, []int{203, 200}},
		{"a page with a condition over a function", []string{lambda, page + `,"condition":"has(http.headers.x_page)"`}, []string{"X-Page: 1", nobody}, []int{203, 200}},
		{"a termination is ordered after a function", []string{lambda, termination + after("aws-lambda")}, []string{nobody}, []int{200}},
		{"a function is ordered before the login", []string{keyAuth, lambda + before("key-auth")}, []string{nobody}, []int{200}},
		{"a function that is ordered after the login waits for Lua", []string{keyAuth, lambda + after("key-auth"), luaCheck}, []string{bob + "\r\nX-Deny: 1"}, []int{418}},
		{
			"an ordered function does not serve the anonymous",
			[]string{orAnonymous, lambda + before("post-function"), luaCheck, termination + forAnonymous},
			[]string{nobody, bob},
			[]int{451, 200},
		},
		{"a function is not cached", []string{lambda, `"name":"proxy-cache","config":{"strategy":"memory"}`, luaCheck}, []string{nobody, "X-Deny: 1"}, []int{200, 418}},
	} {
		g.serveStages(url, server, c.configs)
		var got []int
		for _, header := range c.requests {
			got = append(got, g.get("/", header).StatusCode)
		}

		served := len(slices.DeleteFunc(slices.Clone(c.want), func(status int) bool { return status != http.StatusOK }))
		if calls := server.calls.Swap(0); !slices.Equal(got, c.want) || int(calls) != served {
			t.Errorf("%s: got %v after %d calls, want %v after %d", c.name, got, calls, c.want, served)
		}
	}
}

func TestAnOrderedAIProxyListsModelsAfterTheLogin(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveStages(pathServer(t), newCalledServer(t), []string{keyAuth, aiProxy + `,"ordering":{"before":{"access":["key-auth"]}}`})
	g.wantStatus("/v1/models", http.StatusUnauthorized)
	g.wantStatus("/v1/models", http.StatusOK, "Apikey: bob")
}

// An MCP request does not pass the plugins that prepare a call to the route's own backend, whose secret its tools would forward.
func TestMCPSkipsWhatPreparesTheUpstreamCall(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	server := newCalledServer(t)
	g.serveStages(pathServer(t), server, []string{mcpListener, mocks, upstreamOAuth, aiProxy})

	const body = `{"jsonrpc":"2.0","id":1,"method":"ping"}`
	r := g.do(fmt.Sprintf("POST / HTTP/1.1\r\nHost: a\r\nAccept: application/json, text/event-stream\r\nContent-Type: application/json\r\n"+
		"Content-Length: %d\r\n\r\n%s", len(body), body))
	if r.StatusCode != http.StatusOK || !strings.Contains(r.body, `"result"`) || server.calls.Load() > 0 {
		t.Errorf("got %d %s after %d calls, want a result and no call", r.StatusCode, r.body, server.calls.Load())
	}
}

func TestGuardsOfTokenEndpoints(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	server := newCalledServer(t)
	url := pathServer(t)

	const token = "/oauth2/token?grant_type=client_credentials&client_secret=s&client_id="
	const alice, bob, unknown = token + "alice", token + "bob", token + "nobody"
	const guess = "/oauth2/token?grant_type=client_credentials&client_secret=wrong&client_id=alice"
	const code = "/oauth2/authorize?response_type=code&provision_key=p&authenticated_userid=u&client_id=alice"
	const issued = "503" // the node tries to store the token, and has no control plane
	const anonymousOAuth = `"name":"oauth2","config":{"enable_client_credentials":true,"anonymous":"$ANONYMOUS"}`

	for _, c := range []struct {
		name           string
		configs        []string
		requests, want []string
	}{
		{"a denied address", []string{oauth, deniedHere}, []string{alice, code}, []string{"403", "403"}},
		{"a consumer's denied address", []string{oauth, deniedHere + forAlice}, []string{alice, bob}, []string{"403", issued}},
		{"a suspended consumer", []string{oauth, termination + forAlice}, []string{alice, code, guess, bob}, []string{"451", "451", "400", issued}},
		{"a route only for tokens", []string{oauth, termination + `,"tags":["sluice-placeholder"]`}, []string{alice}, []string{issued}},
		{"a closed route", []string{oauth, termination}, []string{alice}, []string{"451"}},
		{"a limit", []string{oauth, twoAYear}, []string{alice, alice, alice, bob}, []string{issued, issued, "429", issued}},
		{"guesses use up no quota of the consumer", []string{oauth, twoAYear}, []string{guess, guess, guess, alice}, []string{"400", "400", "429", issued}},
		{
			"a limit that is ordered after the login",
			[]string{oauth, twoAYear + `,"ordering":{"after":{"access":["oauth2"]}}`},
			[]string{alice, alice, alice},
			[]string{issued, issued, "429"},
		},
		{"a size limit", []string{oauth, `"name":"request-size-limiting","config":{"allowed_payload_size":1,"size_unit":"bytes"}`}, []string{alice}, []string{"413"}},
		{
			"other guards",
			[]string{
				oauth, keyAuth, luaCheck, lambda, `"name":"acl","config":{"allow":["a"]},"condition":"consumer.username != \"c\""`,
				`"name":"request-validator","config":{"version":"draft4","body_schema":"{\"required\":[\"a\"]}"}`,
			},
			[]string{alice, code, unknown},
			[]string{issued, issued, "400"},
		},
		{
			"the anonymous consumer's termination",
			[]string{anonymousOAuth, `"name":"jwt","config":{"anonymous":"$ANONYMOUS"}`, termination + forAnonymous},
			[]string{alice, unknown, "/"},
			[]string{issued, "400", "451"},
		},
		{"a limit's condition needs a consumer", []string{oauth, twoAYear + `,"condition":"consumer.username == \"bob\""`}, []string{unknown}, []string{"400"}},
	} {
		g.serveStages(url, server, c.configs)
		var got []string
		for _, target := range c.requests {
			request := plugintest.Request{Path: target, Body: "{}", Headers: map[string]string{"X-Deny": "1"}}
			got = append(got, g.sendAs(plainHTTP, userRequest{Request: request}).status)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
