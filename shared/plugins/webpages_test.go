package plugins_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

const (
	listedPage = "https://app.example.com"
	otherPage  = "https://other.example.com"
	listsPages = `"origins":["https://app.example.com","https://www.example.com"]`
)

// withCORS returns a chain of p and, unless its config is "", cors.
func withCORS(t *testing.T, p *pdktest.Plugin, config string) []*pdktest.Plugin {
	if config == "" {
		return []*pdktest.Plugin{p}
	}
	return []*pdktest.Plugin{p, buildBundled(t, "cors", config, pdktest.Options{})}
}

func TestWebPagesReachNoOpenAgentRoute(t *testing.T) {
	for _, target := range []struct{ plugin, config string }{
		{"ai-mcp-proxy", `"mode":"passthrough-listener"`},
		{"ai-mcp-proxy", `"mode":"listener","server":{"tag":"t"}`},
		{"ai-mcp-proxy", `"mode":"conversion-listener","tools":[{"description":"A"}]`},
		{"ai-a2a-proxy", ""},
	} {
		for _, c := range []struct {
			origin, host, site, cors string
			hosts                    []string
			authenticated            bool
			fix                      string // "" if the request passes
		}{
			{},
			{cors: listsPages},
			{origin: "vscode-file://vscode-app"},
			{origin: listedPage, cors: listsPages},
			{origin: listedPage, cors: `"origins":["https://app.example.com"]`},
			{origin: otherPage, cors: `"origins":["*"]`},
			{origin: "http://localhost:8000", host: "localhost:8000"},
			{origin: "http://[::1]:8000", host: "[::1]:8000"},
			{origin: "http://gateway.home.arpa:8000", host: "gateway.home.arpa:8000"},
			{origin: "http://gateway.default.service.arpa", host: "gateway.default.service.arpa"},
			{origin: "http://host.docker.internal", host: "host.docker.internal"},
			{origin: "http://Gateway.LOCAL", host: "gateway.local"},
			{origin: "https://site.test", host: "site.test"},
			{origin: "https://site.test", host: "gateway", site: "same-origin"},
			{origin: "http://site.test", host: "site.test", hosts: []string{"site.test"}},
			{origin: "http://site.test", host: "site.test", authenticated: true},
			{origin: "http://site.test", host: "site.test", cors: `"origins":["http://site.test"]`},

			{origin: otherPage, fix: "cors"},
			{origin: "null", fix: "cors"},
			{origin: otherPage, cors: listsPages, fix: "cors"},
			{origin: otherPage, cors: `"origins":["https://app.example.com"]`, fix: "cors"},
			{origin: otherPage, host: "site.test", hosts: []string{"site.test"}, authenticated: true, fix: "cors"},
			{origin: "http://localhost:3000", host: "localhost:8000", fix: "cors"},
			{origin: "http://site.test", host: "site.test", fix: "hosts"},
			{origin: "http://site.test", host: "site.test", cors: listsPages, fix: "hosts"},
			{origin: "http://localhost.site.test", host: "localhost.site.test", fix: "hosts"},
			{origin: "http://home.arpa.site.test", host: "home.arpa.site.test", fix: "hosts"},
			{origin: "http://a.2.0.192.in-addr.arpa", host: "a.2.0.192.in-addr.arpa", fix: "hosts"},
			{origin: "http://api.site.test", host: "api.site.test", hosts: []string{"api.*"}, fix: "hosts"},
		} {
			p := buildBundled(t, target.plugin, target.config, pdktest.Options{Route: &entity.Route{ID: "r", Paths: []string{"/"}, Hosts: c.hosts}})
			x := p.NewExchange(pdktest.Request{
				Method: "POST",
				Host:   c.host,
				Client: "192.0.2.1",
				Header: [][2]string{{"Content-Type", "application/json"}, {"Accept", "application/json, text/event-stream"}},
				Body:   `{"jsonrpc":"2.0","id":1,"method":"ping"}`,
			})
			for name, value := range map[string]string{"Origin": c.origin, "Sec-Fetch-Site": c.site} {
				if value != "" {
					x.Request.Header.Set(name, value)
				}
			}
			if c.authenticated {
				x.Authenticate(nil, pdk.Credential{ID: "c"})
			}

			r := pdktest.Run(t, x, withCORS(t, p, c.cors), func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
			want := 200
			if c.fix != "" {
				want = 403
			}
			if r.Status != want || !strings.Contains(x.Ending.Reason, c.fix) {
				t.Errorf("%v, %+v: got %d (%s), want %d", target, c, r.Status, x.Ending.Reason, want)
			}
		}
	}
}

func TestAgentsKeepWhatIsPublic(t *testing.T) {
	for _, c := range []struct {
		route              *entity.Route
		method, path, body string
		want               int
	}{
		{&entity.Route{ID: "r"}, "GET", "/.well-known/agent-card.json", "", 200},
		{nil, "POST", "/orders", `{}`, 200},
		{nil, "POST", "/", `{"jsonrpc":"2.0","method":"SendMessage"}`, 403},
	} {
		p := buildBundled(t, "ai-a2a-proxy", "", pdktest.Options{Route: c.route})
		header := [][2]string{{"Origin", otherPage}, {"Content-Type", "application/json"}}
		if r := p.Do(pdktest.Request{Method: c.method, Path: c.path, Header: header, Body: c.body}); r.Status != c.want {
			t.Errorf("%+v: got %d", c, r.Status)
		}
	}
}

func TestCORSDecidesWhoReadsGRPC(t *testing.T) {
	path := filepath.Join(t.TempDir(), "echo.proto")
	const file = `syntax = "proto3"; message M {} service Echo { rpc Call(M) returns (M) { option (google.api.http) = { post: "/Echo/Call" body: "*" }; } }`
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	upstream := func(*pdk.Exchange) pdktest.Response {
		return pdktest.Response{Header: [][2]string{{"Content-Type", "application/grpc"}, {"grpc-status", "0"}}}
	}

	for _, target := range []struct{ plugin, more, withoutCORS string }{
		{"grpc-gateway", ``, ""},
		{"grpc-web", ``, ""},
		{"grpc-web", `,"allow_origin_header":"*"`, "*"},
	} {
		p := buildBundled(t, target.plugin, fmt.Sprintf(`"proto":%q%s`, path, target.more), pdktest.Options{})
		for _, c := range []struct{ cors, origin, want string }{
			{"", otherPage, target.withoutCORS},
			{listsPages, listedPage, listedPage},
			{listsPages, otherPage, ""},
			{`"ingress_nginx":true,` + listsPages, otherPage, ""},
			{`"preflight_continue":true,` + listsPages, otherPage, ""},
		} {
			for _, request := range []pdktest.Request{{Method: "POST", Body: `{}`}, {Method: "POST", Path: "/unknown"}, {Method: "OPTIONS"}} {
				request.Path = cmp.Or(request.Path, "/Echo/Call")
				request.Header = [][2]string{{"Origin", c.origin}, {"Content-Type", "application/json"}, {"Access-Control-Request-Method", "POST"}}
				r := pdktest.Run(t, p.NewExchange(request), withCORS(t, p, c.cors), upstream)
				if got := r.Get("Access-Control-Allow-Origin"); got != c.want {
					t.Errorf("%v, %+v, %s %s: the allowed origin is %q", target, c, request.Method, request.Path, got)
				}

				isRefusedPreflight := request.Method == "OPTIONS" && c.cors == "" && c.want == ""
				if why := r.Exchange.Ending.Reason; isRefusedPreflight && !strings.Contains(why, "cors") {
					t.Errorf("%v: the reason %q names no fix", target, why)
				}
			}
		}
	}
}
