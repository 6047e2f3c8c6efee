package proxy_test

import (
	"compress/gzip"
	"net/http"
	"net/http/httptest"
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
		g.put("routes", 5, `"name":"decoy","paths":["/old"],"methods":["PUT"],"service":5`))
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
