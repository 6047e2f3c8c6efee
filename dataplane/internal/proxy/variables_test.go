package proxy_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// serveFunctions serves the route /api, with a global pre-function that has the given code per phase. The
// upstream responds with its request target and X-Forwarded-* headers.
func serveFunctions(t *testing.T, g *gateway, phases map[string]string) {
	t.Helper()
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Set-Cookie", "id=7; Path=/")
		_, _ = fmt.Fprint(w, r.RequestURI)
		for _, name := range []string{"For", "Proto", "Host", "Prefix"} {
			_, _ = fmt.Fprint(w, " ", r.Header["X-Forwarded-"+name])
		}
	}))
	t.Cleanup(up.Close)
	const service = "00000000-0000-4000-8000-000000000002"
	functions := schema.Object{}
	for phase, code := range phases {
		functions[phase] = []any{code}
	}
	g.serve(
		g.change("services", schema.Object{"id": service, "url": up.URL + "/base"}),
		g.change("routes", schema.Object{"id": routeID, "paths": []any{"/api"}, "service": schema.Object{"id": service}}),
		g.change("plugins", schema.Object{"id": "00000000-0000-4000-8000-000000000001", "name": "pre-function", "config": functions}),
	)
}

// TestVariablesPerPhase checks ngx.var and ngx.ctx against the values that Kong's nginx template and run
// loop give them.
func TestVariablesPerPhase(t *testing.T) {
	const request = "GET /api/a%20b/./c%2Fd?page=1&flag HTTP/1.1\r\nHost: Shop.Test.:8000\r\nX-Forwarded-For: 192.0.2.1\r\nTE: trailers\r\n" +
		"my_header: 1\r\nCookie: bare; k = v\r\n\r\n"

	// Each value lists the rewrite, access and header_filter phases, or is the same in all three.
	table := map[string]string{
		"var.upstream_uri":                           "|/base/a%20b/c%2Fd|/base/a%20b/c%2Fd?page=1&flag",
		"var.upstream_scheme":                        "|http|http",
		"var.upstream_host:sub(1, 9)":                "||127.0.0.1",
		"var.upstream_via:sub(1, 10)":                "|1.1 sluice|1.1 sluice",
		"var.upstream_connection":                    "|keep-alive|keep-alive",
		"var.upstream_upgrade":                       "",
		"var.upstream_te":                            "||trailers",
		"var.upstream_x_forwarded_for":               "|192.0.2.1, 127.0.0.1|192.0.2.1, 127.0.0.1",
		"var.upstream_x_forwarded_proto":             "|http|http",
		"var.upstream_x_forwarded_host":              "|shop.test|shop.test",
		"var.upstream_x_forwarded_path":              "|/api/a%20b/./c%2Fd|/api/a%20b/./c%2Fd",
		"var.upstream_x_forwarded_prefix":            "|/api|/api",
		"var.kong_proxy_mode":                        "http",
		"var.upstream_status":                        "nil|nil|200",
		"var.upstream_http_set_cookie":               "nil|nil|id=7; Path=/",
		"var.upstream_cookie_id":                     "nil|nil|7",
		"var.status":                                 "000|000|200",
		"var.uri":                                    "/api/a b/c/d",
		"var.request_uri":                            "/api/a%20b/./c%2Fd?page=1&flag",
		"var.host":                                   "shop.test",
		"var.HTTP_HOST":                              "Shop.Test.:8000",
		"var.args":                                   "page=1&flag",
		"var.is_args":                                "?",
		"var.arg_page":                               "1",
		"var.arg_flag":                               "nil",
		"var.http_my_header":                         "1",
		"var.http_x_forwarded_for":                   "192.0.2.1",
		"ngx.req.get_headers().via":                  "nil",
		"var.cookie_k":                               "v",
		"var.cookie_bare":                            "nil",
		"var.remote_addr":                            "127.0.0.1",
		"var.https":                                  "",
		"var.ssl_protocol":                           "nil",
		"var.no_such_variable":                       "nil",
		"ctx.scheme":                                 "nil|http|http",
		"ctx.request_uri == var.request_uri":         "false|true|true",
		"ctx.host_port == tonumber(var.server_port)": "true",
		"ctx.route ~= nil":                           "false|true|true",
		"ctx.KONG_PROXIED":                           "nil|nil|true",
		"type(ctx.KONG_REWRITE_START)":               "number",
		"type(ctx.KONG_ACCESS_ENDED_AT)":             "nil|nil|number",
		"type(ctx.KONG_WAITING_TIME)":                "nil|nil|number",
		"type(ctx.KONG_ACCESS_START)":                "nil|number|number",
		"type(ctx.KONG_ACCESS_TIME)":                 "nil|nil|number",
		"ctx.KONG_PREREAD_ENDED_AT":                  "nil",
		"ctx.KONG_HEADER_FILTER_TIME":                "nil",
		"ctx.KONG_PHASE":                             "16|32|512",
		"ctx.delay_response":                         "nil|true|nil",
		"ctx.delayed_response":                       "nil",
		"ctx.route and ctx.balancer_data.type":       "nil|ipv4|ipv4",
		"ctx.KONG_RESPONSE_LATENCY":                  "nil",
	}

	record := "local var, ctx = ngx.var, ngx.ctx ctx.seen = ctx.seen or {}\n" +
		"local function see(k, v) ctx.seen[k] = (ctx.seen[k] and ctx.seen[k] .. '|' or '') .. tostring(v) end\n"
	for expression := range table {
		record += fmt.Sprintf("see(%q, %s)\n", expression, expression)
	}

	g := newGateway(t, nil)
	serveFunctions(t, g, map[string]string{
		"rewrite": record, "access": record,
		"header_filter": record + `local all = {} for k, v in pairs(ctx.seen) do all[#all + 1] = k .. " -> " .. v .. "." end ngx.header.seen = all`,
	})

	r := g.do(request)
	if len(r.Header["Seen"]) != len(table) {
		t.Fatalf("got %s %v %s", r.Status, r.Header, r.body)
	}
	for _, line := range r.Header["Seen"] {
		expression, got, _ := strings.Cut(strings.TrimSuffix(line, "."), " -> ")
		want := table[expression]
		if !strings.Contains(want, "|") {
			want = want + "|" + want + "|" + want
		}
		if got != want {
			t.Errorf("%s is %q, want %q", expression, got, want)
		}
	}
}

func TestWritingVariables(t *testing.T) {
	const forwarded = " [127.0.0.1] [http] [a] [/api]"
	g := newGateway(t, nil)

	for _, tt := range []struct{ phase, code, want string }{
		{"access", `if var.upstream_uri == "/base/admin" then kong.response.exit(403, "denied") end`, "denied"},
		{"access", `var.upstream_uri = "/new"`, "/new?page=1" + forwarded},
		{"access", `var.upstream_uri = var.upstream_uri .. "/x"`, "/base/admin/x?page=1" + forwarded},
		{"access", `var.upstream_uri = "/new?b=2" assert(var.args == "page=1")`, "/new?b=2?page=1" + forwarded},
		{"access", `var.upstream_uri = "/new?b=2" var.args = nil`, "/new?b=2" + forwarded},
		{"access", `var.ARGS = "c=3"`, "/base/admin?c=3" + forwarded},
		{"access", `ngx.req.set_uri("/other") assert(var.uri == "/other")`, "/base/admin?page=1" + forwarded},
		{"rewrite", `var.args = "c=3" assert(var.request_uri == "/api/admin?page=1")`, "/base/admin?c=3" + forwarded},
		{"rewrite", `var.upstream_uri = "/new" var.upstream_x_forwarded_host = "b"`, "/base/admin?page=1" + forwarded},
		{
			"access",
			`var.upstream_x_forwarded_for = nil var.upstream_x_forwarded_proto = "https" var.upstream_x_forwarded_host = "b\nc" var.upstream_x_forwarded_prefix = ""`,
			"/base/admin?page=1 [] [https] [b%0Ac] []",
		},
		{"access", `var.remote_addr = "1"`, `variable "remote_addr" not changeable`},
		{"access", `var.mine = "1"`, `variable "mine" not found for writing`},
		{"access", `var.http_x = "1"`, `variable "http_x" not found for writing`},
		{"access", `var.upstream_via = "1"`, "setting ngx.var.upstream_via is not supported by Sluice"},
		{"access", `var[1] = "1"`, "bad variable name"},
	} {
		serveFunctions(t, g, map[string]string{
			tt.phase: "local var = ngx.var local ok, err = pcall(function() " + tt.code + " end) if not ok then kong.response.exit(500, err) end",
		})
		r := g.do("GET /api/admin?page=1 HTTP/1.1\r\nHost: a\r\n\r\n")
		if r.body != tt.want && (r.StatusCode != 500 || !strings.Contains(r.body, tt.want)) {
			t.Errorf("%s in %s: got %q, want %q", tt.code, tt.phase, r.body, tt.want)
		}
	}
}
