package proxy_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
)

// mcpServer has the tools echo and drop. With sessions, it lacks revision 2026-07-28.
func mcpServer(t *testing.T, stateless bool) string {
	t.Helper()
	server := mcp.NewServer(&mcp.Implementation{Name: "test"}, &mcp.ServerOptions{PageSize: 1})
	input := json.RawMessage(`{"type":"object","properties":{"region":{"type":"string","x-mcp-header":"Region"}}}`)
	for _, name := range []string{"echo", "drop"} {
		server.AddTool(&mcp.Tool{Name: name, InputSchema: input}, func(_ context.Context, r *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
			return &mcp.CallToolResult{StructuredContent: r.Params.Arguments}, nil
		})
	}
	return testServer(t, mcp.NewStreamableHTTPHandler(
		func(*http.Request) *mcp.Server { return server },
		&mcp.StreamableHTTPOptions{Stateless: stateless},
	).ServeHTTP)
}

// serveMCP serves a REST API at /api, MCP servers at /old and /new, a broken one, and all their tools at /all.
func (g *gateway) serveMCP(t *testing.T, broken http.HandlerFunc) {
	t.Helper()
	const passthrough = `"mode":"passthrough-listener","tools":[{"name":"drop","description":"d","acl":{"allow":["alice"]}}]`
	api := testServer(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Method+" "+r.URL.Path) })
	g.serve(g.parseEntities([]string{
		`consumers 11 "username":"alice"`, `keyauth_credentials 11 "consumer":@11,"key":"alice"`,
		`consumers 12 "username":"bob"`, `keyauth_credentials 12 "consumer":@12,"key":"bob"`,
	})...)
	for i, c := range []struct{ name, url, config string }{
		{"all", api, `"mode":"listener","server":{"tag":"mcp"}`},
		{
			"api",
			api,
			`"mode":"conversion-listener","tools":[{"name":"add","description":"d","method":"POST","path":"items"},{"description":"d","acl":{"allow":["alice"]}}]`,
		},
		{"old", mcpServer(t, false), passthrough},
		{"new", mcpServer(t, true), passthrough},
		{"broken", testServer(t, broken), passthrough},
	} {
		n := i + 1
		g.apply(g.put("services", n, `"url":%q,"retries":0`, c.url), g.put("routes", n, `"name":%q,"paths":["/%s"],"service":%d`, c.name, c.name, n),
			g.put("plugins", n, `"name":"ai-mcp-proxy","route":%d,"tags":["mcp"],"config":{%s}`, n, c.config))
	}
}

func (g *gateway) wantMCP(path, key, method, tool string, status int, want string) {
	g.t.Helper()
	arguments := "{}"
	if strings.HasSuffix(tool, "echo") {
		arguments = `{"region":"eu","n":9007199254740993}`
	}
	body := fmt.Sprintf(`{"jsonrpc":"2.0","id":7,"method":%q,"params":{"name":%q,"arguments":%s}}`, method, tool, arguments)
	r := g.do(fmt.Sprintf("POST %s HTTP/1.1\r\nHost: a\r\napikey: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		path, key, len(body), body))
	if r.StatusCode != status || !strings.Contains(r.body, want) {
		g.t.Errorf("%s %s at %s as %s: got %d %s, want %d %s", method, tool, path, key, r.StatusCode, r.body, status, want)
	}
}

func TestMCPRevisions(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveMCP(t, http.NotFound)

	for path, want := range map[string]string{"/api": "add", "/new": "echo", "/old": "echo"} {
		for _, revision := range mcp.SupportedProtocolVersions() {
			transport := &mcp.StreamableClientTransport{Endpoint: "http://" + g.address + path}
			session, err := mcp.NewClient(&mcp.Implementation{Name: "test"}, nil).
				Connect(t.Context(), transport, &mcp.ClientSessionOptions{ProtocolVersion: revision})
			if err != nil {
				t.Fatalf("%s in %s: %v", path, revision, err)
			}
			if got := session.InitializeResult().ProtocolVersion; got != revision && path != "/old" {
				t.Errorf("%s: got revision %s, want %s", path, got, revision)
			}

			var names []string
			for tool, err := range session.Tools(t.Context(), nil) {
				if err != nil {
					t.Fatalf("%s in %s: %v", path, revision, err)
				}
				names = append(names, tool.Name)
			}

			result, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: want})
			if err != nil || result.IsError || !slices.Equal(names, []string{want}) {
				t.Errorf("%s in %s: got tools %v, result %+v, error %v, want only a working %s", path, revision, names, result, err, want)
			}
			_ = session.Close()
		}
	}
}

func TestMCPListener(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGateway(t, nil)
		g.serveMCP(t, func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		})
		g.apply(g.put("plugins", 20, `"name":"key-auth","route":1`))
		for _, tool := range []string{"old_echo", "new_echo"} {
			g.wantMCP("/all", "bob", "tools/list", "", 200, tool)
			g.wantMCP("/all", "bob", "tools/call", tool, 200, `"n":9007199254740993`)
		}
		for _, tool := range []string{"old_drop", "new_drop", "api-2"} {
			g.wantMCP("/all", "alice", "tools/call", tool, 200, `"isError":false`)
			g.wantMCP("/all", "bob", "tools/call", tool, 403, `"id":7`)
		}
		g.wantMCP("/all", "bob", "tools/call", "old_nothing", 200, "-32602")
		g.wantMCP("/all", "bob", "prompts/list", "", 200, "-32601")
		g.wantMCP("/all", "bob", "tools/call", "add", 200, "POST /items")
		g.wantStatus("/api/items", 200)

		g.apply(g.put("plugins", 21, `"name":"request-termination","route":2`))
		g.wantMCP("/all", "bob", "tools/call", "add", 200, "HTTP 503")
		g.apply(g.put("plugins", 2, `"name":"ai-mcp-proxy","route":2,"tags":["mcp"],"config":{"mode":"conversion-only"}`))
		g.wantMCP("/all", "bob", "tools/call", "add", 200, "Unknown tool")
		g.apply(g.put("plugins", 1,
			`"name":"ai-mcp-proxy","route":1,"config":{"mode":"listener","server":{"tag":"mcp","timeout":500},"default_acl":[{"deny":["bob"]}]}`))
		g.wantMCP("/all", "bob", "tools/list", "", 200, `"tools":[]`)
		g.wantMCP("/all", "alice", "tools/call", "broken_echo", 200, `"isError":true`)
	})
}

func TestMCPLimitsPerToolAndConsumer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		recent := requestlog.New(100)
		g := newGateway(t, func(o *proxy.Options) { o.Recent = recent })
		g.serveMCP(t, http.NotFound)
		g.apply(g.put("plugins", 20, `"name":"key-auth"`),
			g.put("plugins", 21, `"name":"rate-limiting-advanced","config":{"limit":[1],"window_size":[315360000],
			"compound_identifier":["consumer","mcp-tool"],"mcp_tools":[{"name":"add","limit":[2],"window_size":[315360000]}]}`))
		for _, key := range []string{"alice", "alice", "bob"} {
			g.wantMCP("/api", key, "tools/list", "", 200, "add")
			g.wantMCP("/api", key, "tools/call", "add", 200, "POST /items")
		}
		g.wantMCP("/api", "alice", "tools/call", "add", 429, `"id":7,"error"`)
		g.wantMCP("/api", "alice", "tools/call", "api-2", 200, "GET /")
		g.wantMCP("/api", "alice", "tools/call", "API-2", 429, "rate limit")
		synctest.Wait()
		records := recent.Find(&requestlog.Query{Limit: 10})
		if !slices.ContainsFunc(records, func(r *requestlog.Record) bool { return r.Tool == "add" }) {
			t.Errorf("none of %d recent requests names the tool", len(records))
		}
	})
}
