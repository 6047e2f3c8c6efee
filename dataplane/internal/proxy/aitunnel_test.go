package proxy_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// An AI plugin that inspects bodies never lets a client open a tunnel past it, even if the handshake
// has a body that it accepts.
func TestAIPluginsRefuseWebSockets(t *testing.T) {
	provider := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the provider received %s %s", r.Method, r.URL)
	}))
	defer provider.Close()
	fixture := newPluginFixture(t, provider.Listener.Addr())
	g := newGateway(t, nil)
	const handshake = "GET /v1/responses HTTP/1.1\r\nHost: a\r\nConnection: keep-alive, Upgrade\r\nUpgrade: WebSocket\r\n"
	const body = "Content-Type: application/json\r\nContent-Length: 44\r\n\r\n" + `{"messages":[{"role":"user","content":"a"}]}`
	for _, c := range pluginCases(t) {
		if !strings.HasPrefix(c.name, "ai-") || c.stream == "OK" { // a plugin that passes a stream inspects no body
			continue
		}
		if c.name == "ai-proxy" || c.name == "ai-proxy-advanced" {
			c.config = strings.ReplaceAll(c.config, "llm/v1/chat", "llm/v1/responses")
		}
		g.serve(fixture.entities(g, &c, "http", provider.URL)...)
		for _, rest := range []string{"\r\n", body} {
			if r := g.do(handshake + rest); r.StatusCode != http.StatusUpgradeRequired {
				t.Errorf("%s: got %d %s, want 426", c.name, r.StatusCode, r.body)
			}
		}
	}
}
