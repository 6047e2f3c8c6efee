package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coder/websocket"
)

func TestRouteBackendsThroughTheAdminAPI(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	copies := make(chan string, 100)
	shadow := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { copies <- r.RequestURI }))
	t.Cleanup(shadow.Close)
	c.must("POST", "/workspaces", form("name", "team"), 201)
	c.must("POST", "/services", form("name", "foreign", "url", shadow.URL), 201)
	for name, url := range map[string]string{"stable": newEcho(t, "stable").URL, "shadow": shadow.URL, "ws": startWebSocketEcho(t)} {
		c.must("POST", "/team/services", form("name", name, "url", url), 201)
	}
	c.must("POST", "/team/routes", form("name", "shop", "paths[]", "/shop"), 201)
	c.must("POST", "/team/routes/shop/backends", form("service.name", "foreign"), 400)
	backend := c.must("POST", "/team/routes/shop/backends", form("service.name", "stable", "weight", "95"), 201).text("id")
	c.must("POST", "/team/routes/shop/mirrors", form("service.name", "shadow"), 201)
	c.must("PATCH", "/team/routes/shop", `{"filters":{"rewrite":{"prefix":"/shop","replace_prefix":"/v2"}}}`, 200)
	c.must("PATCH", "/team/routes/shop", `{"filters":{"response_headers":{"set":[{"name":"A","value":"b"}]}}}`, 200, waitForAll)
	n.awaitHeader("/shop/a?q", "A", "b")
	if got := <-copies; got != "/v2/a?q" {
		t.Errorf("the mirror got %s", got)
	}
	if got := c.get("/team/routes/explain?path=/shop").list("backends"); len(got) != 1 || got[0]["id"] != backend {
		t.Errorf("explained backends: %v", got)
	}

	c.must("DELETE", "/team/services/stable", nil, 400)
	c.expectBadRequest("PATCH", "/team/routes/shop", `{"service":{"name":"stable"}}`, "both a service and backends")
	c.must("POST", "/team/services/stable/routes", `{"name":"tcp","protocols":["tcp"],"sources":[{"port":1}]}`, 201)
	c.expectBadRequest("POST", "/team/routes/tcp/backends", `{}`, "both a service and backends")
	c.expectBadRequest("POST", "/team/routes/tcp/mirrors", `{"service":{"name":"shadow"}}`, "cannot have mirrors")
	c.must("POST", "/team/batch", `{"operations":[{"method":"PATCH","path":"/routes/tcp","body":{"service":null}},
		{"method":"POST","path":"/routes/tcp/backends","body":{"service":{"name":"stable"}}}]}`, 200)
	c.expectBadRequest("POST", "/team/routes/tcp/backends", `{"filters":{"rewrite":{"path":"/"}}}`, "cannot have filters")

	// A WebSocket outlives the route's timeouts: a request that starts later reaches its own first.
	c.must("POST", "/team/services/ws/routes", `{"paths":["/ws"],"request_timeout":1000}`, 201)
	stalled := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	t.Cleanup(stalled.Close)
	c.must("POST", "/team/services", form("name", "stalled", "url", stalled.URL), 201)
	c.must("POST", "/team/services/stalled/routes", `{"paths":["/stalled"],"request_timeout":1000}`, 201, waitForAll)
	socket, _, err := websocket.Dial(t.Context(), n.base+"/ws", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.CloseNow() }()
	n.must("GET", "/stalled", nil, 504)
	_ = socket.Write(t.Context(), websocket.MessageText, []byte("hello"))
	if _, got, err := socket.Read(t.Context()); string(got) != "hello" {
		t.Errorf("echo: %q, %v", got, err)
	}

	c.must("DELETE", "/team/routes/shop", nil, 204)
	c.must("GET", "/team/route-backends/"+backend, nil, 404)
}

func TestRouteBackendsInDeclarativeFiles(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	file := fmt.Sprintf(`
_format_version: "3.0"
services:
- {name: stable, url: %q}
- {name: canary, url: %[1]q}
routes:
- name: shop
  paths: [/shop]
  request_timeout: 5000
  route_backends:
  - {service: stable, weight: 0}
  - {service: canary, weight: 5, filters: {response_headers: {set: [{name: X-Canary, value: "1"}]}}}
  route_mirrors:
  - {service: canary, percentage: 0.5}
`, newEcho(t, "up").URL)

	c.must("POST", "/config", file, 201, yamlContent, waitForAll)
	c.nodes[0].awaitHeader("/shop", "X-Canary", "1")

	exported := c.get("/config").text("config")
	for _, path := range []string{"/config?merge=1", "/config"} {
		for _, document := range []string{file, exported} {
			if r := c.try("POST", path, document, yamlContent); r.status >= 300 {
				t.Fatalf("%s: %s", path, r.body)
			}
			if got := c.get("/config").text("config"); got != exported {
				t.Errorf("%s changed the export from\n%s\nto\n%s", path, exported, got)
			}
		}
	}

	for path, document := range map[string]string{
		"/config":         strings.Replace(file, "request_timeout: 5000", "service: stable", 1),
		"/config?merge=1": `{_format_version: "3.0", routes: [{name: shop, paths: [/shop], service: stable}]}`,
	} {
		if got := c.must("POST", path, document, 400, yamlContent).body; !strings.Contains(string(got), "both a service and backends") {
			t.Errorf("%s: %s", path, got)
		}
	}
}
