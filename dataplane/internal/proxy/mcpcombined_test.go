package proxy_test

import (
	"compress/gzip"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

func TestMCPCallsRoutesThatRequireHTTPS(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveMCP(t, http.NotFound)
	g.apply(g.put("routes", 2, `"name":"api","paths":["/api"],"service":2,"protocols":["https"]`),
		g.put("routes", 3, `"name":"old","paths":["/old"],"service":3,"protocols":["https"]`))
	g.wantMCP("/all", "", "tools/call", "add", 200, "POST /items")
	g.wantMCP("/all", "", "tools/call", "old_echo", 200, `"isError":false`)
	g.wantStatus("/api/items", 426)
}

func TestMCPSubjectsReachOnlyTheMergedRoute(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveMCP(t, http.NotFound)
	g.apply(g.put("plugins", 20, `"name":"key-auth","route":1`),
		g.put("routes", 5, `"name":"decoy","paths":["/old"],"methods":["PUT"],"service":5,%s`, inNamespace("other")))
	g.wantMCP("/all", "alice", "tools/call", "decoy_drop", 403, `"id":7`)
}

func TestMCPWithCompressionAndACache(t *testing.T) {
	t.Parallel()
	server := mcp.NewServer(&mcp.Implementation{Name: "test"}, nil)
	for _, name := range []string{"drop", "echo"} {
		server.AddTool(&mcp.Tool{Name: name, InputSchema: map[string]any{"type": "object"}}, nil)
	}
	handler := mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server }, &mcp.StreamableHTTPOptions{Stateless: true, JSONResponse: true})

	var calls atomic.Int32
	g := newGateway(t, nil)
	g.serveMCP(t, func(w http.ResponseWriter, r *http.Request) {
		calls.Add(1)
		reply := httptest.NewRecorder()
		if r.URL.Path == "/items" {
			reply.Body.WriteString("added")
		} else {
			r.Header.Set("Accept", "*/*")
			handler.ServeHTTP(reply, r)
		}

		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Content-Encoding", "gzip")
		compressor := gzip.NewWriter(w)
		_, _ = reply.Body.WriteTo(compressor)
		_ = compressor.Close()
	})
	g.apply(g.put("routes", 2, `"name":"api","paths":["/api"],"service":5`),
		g.put("plugins", 20, `"name":"proxy-cache","route":5,"config":{"strategy":"memory","request_method":["POST"]}`))

	for range 2 {
		g.wantMCP("/broken", "", "tools/list", "", 200, `"tools":[{"inputSchema":{"type":"object"},"name":"echo"}]`)
	}
	if got := calls.Load(); got != 2 {
		t.Errorf("the server got %d of 2 requests", got)
	}

	g.wantMCP("/all", "", "tools/list", "", 200, "broken_echo")
	g.wantMCP("/all", "", "tools/call", "add", 200, "added")
}

func TestMCPListenerMergedIntoItself(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveMCP(t, http.NotFound)
	g.apply(g.put("services", 5, `"url":"http://%s/all"`, g.address))
	g.wantMCP("/all", "", "tools/call", "broken_add", 200, `"isError":true`)
	g.wantMCP("/all", "", "tools/list", "", 200, "old_echo")
}

func mcpPost(path, members string) string {
	body := `{"jsonrpc":"2.0","id":7,` + members + `}`
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: a\r\nAccept: */*\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body)
}

func TestMCPChecksAChangedRequestAgain(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveMCP(t, func(http.ResponseWriter, *http.Request) { t.Error("a refused request reached the server") })
	request := `"method":"tools/call","params":{"name":"echo"},"p":{"name":"drop"},"q":{"name":"echo","arguments":{"n":5}}`
	for _, c := range []struct{ path, config, want string }{
		{"/broken", `"rename":{"body":["p:params"]}`, `"code":403`},
		{"/broken", `"rename":{"body":["p:Params"]}`, `"code":-32600`},
		{"/broken", `"add":{"headers":["Mcp-Name:drop"]}`, `"code":-32020`},
		{"/broken", `"add":{"headers":["Content-Encoding:br"]}`, "expected uncompressed"},
		{"/new", `"rename":{"body":["q:params"]}`, `{"n":5}`},
		{"/new", `"replace":{"body":["method:tools/list"]}`, `"tools":[]`},
	} {
		g.apply(g.put("plugins", 20, `"name":"request-transformer","config":{%s}`, c.config))
		r := g.do(mcpPost(c.path, request))
		if !strings.Contains(r.body, c.want) {
			t.Errorf("%s: got %d %s, want %s", c.config, r.StatusCode, r.body, c.want)
		}
	}
}

func TestMCPLimitOfAMergedRoute(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveMCP(t, http.NotFound)
	g.apply(g.put("plugins", 20, `"name":"rate-limiting-advanced","route":3,"config":{"limit":[1],"window_size":[315360000],"identifier":"mcp-tool"}`))
	g.wantMCP("/all", "", "tools/call", "old_echo", 200, `"isError":false`)
	r := g.do(mcpPost("/all", `"method":"tools/call","params":{"name":"old_echo"}`))
	if r.StatusCode != http.StatusTooManyRequests || r.Header.Get("Retry-After") == "" {
		t.Errorf("got %d %v, want 429 with Retry-After", r.StatusCode, r.Header)
	}
}
