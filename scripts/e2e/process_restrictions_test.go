package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

func TestAccessRulesAreReloaded(t *testing.T) {
	t.Parallel()
	up := httptest.NewServer(http.NotFoundHandler())
	defer up.Close()
	file, stream := saveText(t, filepath.Join(t.TempDir(), "acl.conf"), "allow 127.0.0.0/8; deny all;"), process.FreeAddress()
	c := newCluster(t, 0, "--nginx_http_include", file)
	c.must("POST", "/services", form("name", "tcp", "url", "tcp://"+up.Listener.Addr().String()), 201)
	c.must("POST", "/services/tcp/routes", object{"protocols": []string{"tcp"}, "sources": []object{{"ip": "127.0.0.0/8"}}}, 201)
	n := c.addNode("--nginx_http_include", file, "--nginx_sproxy_include", file, "--stream_listen", stream)

	expectResponse := func(want string) {
		t.Helper()
		eventually(t, waitTimeout, func() error {
			got := ""
			for _, base := range []string{c.base, n.base, n.status.base, stream} {
				status, _, _ := strings.Cut((&probe{method: "GET", path: "/none"}).send(proxyAddresses{plain: strings.TrimPrefix(base, "http://")}, ""), " ")
				got += status + " "
			}
			if got != want {
				return fmt.Errorf("admin, proxy, status and stream: got %s, want %s", got, want)
			}
			return nil
		})
	}

	reload := func(text string) {
		saveText(t, file, text)
		for _, p := range []*program{c.control, n.program} {
			if err := p.proc.Signal(syscall.SIGHUP); err != nil {
				t.Fatal(err)
			}
		}
	}

	const open, closed = "404 404 404 404 ", "403 403 403 refused "
	expectResponse(open)
	reload("deny all;")
	expectResponse(closed)

	late := c.newNode()
	late.start()
	c.control.awaitOutput("connection refused by nginx_http_deny")
	if out, err := newCLI(t).try("health", "--prefix", c.prefix, "--status_listen", strings.TrimPrefix(c.status, "http://")); err != nil {
		t.Errorf("health fails behind the access rules: %v: %s", err, out)
	}

	reload("auth_basic realm;")
	c.control.awaitOutput("nginx_http_auth_basic")
	n.awaitOutput("nginx_http_auth_basic")
	expectResponse(closed)
	if out := c.newNode("--nginx_proxy_include", file).expectFailure(); !strings.Contains(out, "add nginx_proxy_auth_basic to ignore_settings") {
		t.Errorf("a start with auth_basic: %s", out)
	}

	reload("")
	expectResponse(open)
	late.awaitReady()
}
