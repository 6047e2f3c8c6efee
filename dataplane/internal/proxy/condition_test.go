package proxy_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// slowPattern exceeds the regular expression engine's step limit when matched against slowPath.
const slowPattern = `/.*/.*/(?!tmp).*\.pdf$`

var slowPath = "/private" + strings.Repeat("/a", 200)

// conditionGateway serves an open route "/" with these plugins.
func conditionGateway(t *testing.T, plugins ...schema.Object) *gateway {
	t.Helper()
	up := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(up.Close)
	g := newGateway(t, nil)
	g.serveBalanced(nil, nil, []string{up.Listener.Addr().String()}, plugins...)
	return g
}

func (g *gateway) wantStatus(path string, want int, headers ...string) response {
	g.t.Helper()
	r := g.do("GET " + path + " HTTP/1.1\r\nHost: x\r\n" + strings.Join(append(headers, "\r\n"), "\r\n"))
	if r.StatusCode != want {
		g.t.Errorf("%.40s %.40s: got %d %s, want %d", path, headers, r.StatusCode, r.body, want)
	}
	return r
}

func TestRegexStepLimitInRouteAndCondition(t *testing.T) {
	g := conditionGateway(t, schema.Object{"name": "key-auth", "condition": `http.path ~ r#"^/(?!public)"#`})
	route := func(n, priority int, path string) {
		g.apply(g.change("routes", schema.Object{
			"id": fmt.Sprintf("00000004-0000-4000-8000-%012d", n), "paths": []any{path}, "regex_priority": priority, "service": schema.Object{"id": serviceID},
		}))
	}
	route(1, 0, "~"+slowPattern)
	g.wantStatus("/public", 200)
	g.wantStatus("/private", 401)
	g.wantStatus(slowPath, 500)
	explained, err := g.proxy.Explain(&explain.Request{Scheme: "http", Host: "x", Path: slowPath})
	if err != nil || explained.Matched || explained.Response.Status != 500 ||
		!explained.Candidates[0].Undecided || explained.Candidates[0].Wins || explained.Candidates[1].Wins {
		t.Errorf("got %+v, %v", explained, err)
	}
	// A higher-priority route now matches, so the route with the slow pattern no longer matters. The
	// plugin's condition has its own step limit.
	route(2, 1, "~/private(?=/)")
	g.wantStatus(slowPath, 401)
}

func TestRegexStepLimitInCondition(t *testing.T) {
	slow := `http.path ~ r#"` + slowPattern + `"#`
	for _, text := range []string{slow, "!(" + slow + ")"} {
		g := conditionGateway(t, schema.Object{"name": "key-auth", "condition": text})
		g.wantStatus(slowPath, 500)
		explained, err := g.proxy.Explain(&explain.Request{Scheme: "http", Host: "x", Path: slowPath})
		if err != nil || explained.Response == nil || explained.Response.Status != 500 ||
			explained.Plugins[0].ConditionError == "" || explained.Upstream != nil {
			t.Errorf("%s: got %+v, %v", text, explained, err)
		}
	}
	g := conditionGateway(t, schema.Object{"name": "pre-function", "condition": slow, "config": schema.Object{"rewrite": []any{"kong.response.exit(403)"}}})
	g.wantStatus("/a", 200)
	g.wantStatus("/a/b/c.pdf", 403)
	g.wantStatus(slowPath, 500)
}

func TestRegexStepLimitInPlugins(t *testing.T) {
	const pattern, luaPattern = `(?=a)(a+a+)+z`, `a*a*a*a*a*a*z`
	text := strings.Repeat("a", 200)
	validator := func(version, body string) schema.Object {
		return schema.Object{"version": version, "body_schema": body}
	}
	lua := func(code string) schema.Object { return schema.Object{"access": []any{code}} }

	for _, c := range []struct {
		plugin string
		config schema.Object
		want   int
	}{
		{"bot-detection", schema.Object{"deny": []any{pattern}}, 403},
		{"bot-detection", schema.Object{"allow": []any{pattern}, "deny": []any{"a"}}, 403},
		{"cors", schema.Object{"origins": []any{pattern}}, 200},
		{"ai-prompt-guard", schema.Object{"deny_patterns": []any{pattern}}, 400},
		{"ai-prompt-guard", schema.Object{"allow_patterns": []any{pattern}}, 400},
		{"request-validator", validator("draft7", `{"properties":{"prompt":{"not":{"pattern":"`+pattern+`"}}}}`), 400},
		{"request-validator", validator("draft7", `{"properties":{"prompt":{"if":{"pattern":"`+pattern+`"},"then":false}}}`), 400},
		{"request-validator", validator("kong", `[{"prompt":{"type":"string","not_match":"`+luaPattern+`"}}]`), 400},
		{"pre-function", lua(`if ngx.re.find(kong.request.get_header("origin"), "` + pattern + `") then kong.response.exit(403) end`), 500},
		{"pre-function", lua(`ngx.re.gsub(kong.request.get_header("origin"), "` + pattern + `", "")`), 500},
	} {
		g := conditionGateway(t, schema.Object{"name": c.plugin, "config": c.config})
		body := `{"prompt":"` + text + `"}`
		r := g.do(fmt.Sprintf("POST / HTTP/1.1\r\nHost: x\r\nUser-Agent: %s\r\nOrigin: %[1]s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
			text, len(body), body))
		if r.StatusCode != c.want || r.Header.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%s %v: got %d %v %s, want %d", c.plugin, c.config, r.StatusCode, r.Header, r.body, c.want)
		}
	}
}

func TestCELConditions(t *testing.T) {
	const script = `local s = kong.ctx.shared
s.tier, s.count, s.ratio, s.off, s.user = "gold", 3, 0.5, false, {roles = {"a", "b"}}
s.cycle = {} s.cycle.self = s.cycle
kong.service.request.set_query({added = "1"}) kong.service.request.set_header("X-Added", "1")`
	g := conditionGateway(t,
		schema.Object{"name": "pre-function", "config": schema.Object{"access": []any{script}}},
		schema.Object{"name": "key-auth", "condition": `http.path.startsWith("/private")`},
		schema.Object{"name": "post-function", "config": schema.Object{"access": []any{"return"}}},
		schema.Object{"name": "cors", "route": schema.Object{"id": "00000004-0000-4000-8000-000000000001"}},
	)

	for text, want := range map[string]int{
		`kong.ctx.shared.tier == "gold" && kong.ctx.shared.count + 1 == 4 && kong.ctx.shared.ratio < 1`:              503,
		`has(kong.ctx.shared.off) && !kong.ctx.shared.off && "b" in kong.ctx.shared.user.roles`:                      503,
		`http.queries.added == '1' && http.headers.x_added == "1"`:                                                   503,
		`plugins.pre_function.access_has_executed && !plugins.key_auth.access_has_executed`:                          503,
		`plugins.post_function.is_matched && !plugins.post_function.access_has_executed`:                             503,
		`plugins["key-auth"].priority == 1250 && plugins.cors.is_matched == false && plugins.acl.is_matched == null`: 503,
		`has(kong.ctx.shared.none)`:                  200,
		`default(kong.ctx.shared.none == 1, false)`:  200,
		`kong.ctx.shared.none == 1`:                  500,
		`default(kong.ctx.shared.cycle == 1, false)`: 500,
		`consumer.username.startsWith("a")`:          500,
	} {
		g.apply(g.change("plugins", schema.Object{"id": "00000003-0000-4000-8000-000000000099", "name": "request-termination", "condition": text}))
		if r := g.wantStatus("/", want); r.StatusCode != want {
			t.Log(text)
		}
		g.wantStatus("/private", 401)
	}

	explained, err := g.proxy.Explain(&explain.Request{Scheme: "http", Host: "x", Path: "/"})
	if err != nil || explained.Response != nil || explained.Plugins[0].ConditionMet != nil || *explained.Plugins[1].ConditionMet {
		t.Errorf("got %+v, %v", explained, err)
	}
}
