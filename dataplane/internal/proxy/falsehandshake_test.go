package proxy_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// A 200 refuses a WebSocket over HTTP/1.1, but would open it over HTTP/2 and HTTP/3.
func TestPlain200OpensNoWebSocket(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	upstream := newFaultyServer(t, "ok")
	for source, plugins := range map[string][]schema.Object{
		"upstream": nil,
		"plugin":   {{"name": "request-termination", "config": schema.Object{"status_code": 200}}},
	} {
		g.serveBalanced(nil, nil, []string{upstream.address()}, plugins...)
		for version, want := range map[int]string{1: "200", 2: "502", 3: "502"} {
			if got := g.sendAs(clientProtocol{"websocket", version, "https"}, userRequest{}).status; got != want {
				t.Errorf("200 from the %s over HTTP/%d: got %s, want %s", source, version, got, want)
			}
		}
	}
}
