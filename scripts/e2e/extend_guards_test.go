package e2e

import (
	"bufio"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestGeneratedSessionSecret(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	declared := `
_format_version: "3.0"
consumers:
- {username: anon}
- {username: bob, keyauth_credentials: [{key: bobkey}]}
plugins:
- {name: key-auth, config: {anonymous: anon}}
services:
- name: up
  url: ` + newEcho(t, "up").URL + `
  routes:
  - {name: one, paths: [/one], plugins: [{name: session}]}
  - {name: two, paths: [/two], plugins: [{name: session}]}
`

	wait := waitForAll
	c.must("POST", "/config", form("config", declared), 201, wait)
	cookie, _, _ := strings.Cut(c.nodes[0].get("/one", headers{"apikey", "bobkey"}).header.Get("Set-Cookie"), ";")

	expect := func(when, path, want string) {
		t.Helper()
		c.must("PATCH", "/consumers/anon", object{"custom_id": when}, 200, wait)
		if got := strings.Join(c.nodes[1].get(path, headers{"Cookie", cookie}).echoed(t).Headers["X-Consumer-Username"], ","); got != want {
			t.Errorf("%s: the cookie identifies %q, want %q", when, got, want)
		}
	}

	expect("on another node", "/one", "bob")
	expect("with another config", "/two", "anon")
	c.must("POST", "/config", form("config", declared), 201, wait)
	expect("after a second load", "/one", "bob")

	d := newDeck(t, c.base)
	changed := strings.Replace(declared, "{name: session}", "{name: session, config: {cookie_secure: false}}", 1)
	if got := [...]syncCounts{d.sync(changed), d.sync(changed), d.sync(d.dump())}; got[0].Updated == 0 || got[1] != (syncCounts{}) || got[2] != (syncCounts{}) {
		t.Errorf("decK made the changes %+v, want updates and then none", got)
	}
	expect("after decK", "/one", "bob")

	secret := regexp.MustCompile(`[A-Z2-7]{52}`)
	for _, path := range []string{"/schemas/plugins/session", "/openapi.json", "/plugins", "/config", "/history", "/history/1", "/history/1/preview"} {
		if secret.Match(c.get(path).body) {
			t.Errorf("%s shows a secret", path)
		}
	}

	id, _ := c.get("/routes/one/plugins").list("data")[0]["id"].(string)
	c.must("PATCH", "/plugins/"+id, object{"config": object{"secret": "temporary"}}, 200)
	c.must("PATCH", "/plugins/"+id, object{"config": object{"secret": nil}}, 200)
	expect("after a rotation", "/one", "anon")
	c.must("POST", "/history/2/restore", nil, 200)
	expect("after a rollback", "/one", "bob")
}

func TestLuaResponsePhaseIsNotSkipped(t *testing.T) {
	t.Parallel()
	path, err := filepath.Abs("testdata/lua/?.lua")
	if err != nil {
		t.Fatal(err)
	}

	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		switch {
		case r.Header.Get("Upgrade") != "":
			conn, rw, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			_, _ = rw.WriteString("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nframe\n")
			_, _ = rw.Flush(), conn.Close()
		case r.URL.Path == "/large":
			_, _ = io.WriteString(w, "card 4111"+strings.Repeat(" ", 17<<20))
		default:
			w.Header().Set("Content-Encoding", "gzip")
			z := gzip.NewWriter(w)
			_, _ = io.WriteString(z, "card 4111")
			_ = z.Close()
		}
	}))
	defer up.Close()

	installed := []string{"--plugins", "bundled,mask", "--lua_package_path", path}
	c := newCluster(t, 0, installed...)
	n := c.addNode(installed...)
	c.addService("one", up.URL, "/one")
	c.addRoutePlugin("one", "mask", object{})

	if r := n.must("GET", "/one", nil, 200, headers{"Accept-Encoding", "gzip"}); string(r.body) != "card ****" || r.header.Get("Content-Encoding") != "" {
		t.Errorf("compressed: got %q, %v", r.body, r.header)
	}
	n.must("GET", "/one/large", nil, 502)

	q, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.base+"/one", nil)
	if err != nil {
		t.Fatal(err)
	}
	q.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if line, err := bufio.NewReader(resp.Body).ReadString('\n'); resp.StatusCode != http.StatusSwitchingProtocols || line != "frame\n" {
		t.Errorf("WebSocket: got %d %q, %v", resp.StatusCode, line, err)
	}
}
