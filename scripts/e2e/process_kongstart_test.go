package e2e

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// newKong returns a gateway whose binary is a link named kong.
func newKong(t *testing.T, env ...string) *gateway {
	t.Helper()
	g := newGateway(t, env...)
	dir := t.TempDir()
	if err := os.Symlink(filepath.Join(g.dir, g.name), filepath.Join(dir, "kong")); err != nil {
		t.Fatal(err)
	}
	g.dir = dir
	g.name = "kong"
	t.Cleanup(func() { g.script("kong stop || true") })
	return g
}

func TestKongStartDetaches(t *testing.T) {
	t.Parallel()
	g := newKong(t, "KONG_DB_CACHE_TTL=0")
	if out := g.script("kong migrations bootstrap; kong start --vv; kong health"); !strings.Contains(out, "KONG_DB_CACHE_TTL") {
		t.Errorf("the start did not name the ignored setting:\n%s", out)
	}
	g.admin.must("POST", "/consumers", object{"username": "alice"}, 201)
	g.expect("start", 1, "in use by another process")
	g.expect("restart --log_level loud", 1, "log_level")

	// A rotated log is reopened.
	g.script(`cd "$KONG_PREFIX/logs"; mv error.log old.log; kong reload; kong stop; grep "logs reopened" error.log`)
	g.expect("health", 1)

	g.expect("restart", 0, "has started")
	g.expect("restart", 0, "has stopped", "has started")
	g.admin.must("GET", "/consumers/alice", nil, 200)
}

func TestKongReadsAnyFileAsKongDoes(t *testing.T) {
	t.Parallel()
	g := newKong(t)
	g.script("echo 'my_plugin_url = x' >cp.conf; ln -s \"$(readlink kong)\" sluice")
	for _, line := range []string{"kong check cp.conf", "sluice kong check cp.conf", "kong start -c cp.conf; kong reload -c cp.conf"} {
		expectAllWords(t, g.script(line), "no effect here: my_plugin_url")
	}
	expectAllWords(t, g.script("! sluice check cp.conf"), "unknown setting my_plugin_url")
}

func TestKongPrepareAndNginxTemplate(t *testing.T) {
	t.Parallel()
	g := newKong(t)
	g.expect("prepare --log_level loud", 1, "log_level")
	g.script(`kong prepare -p "$KONG_PREFIX" --vv; test -d "$KONG_PREFIX"`)
	g.expect("start --nginx-conf custom.template", 1, "--nginx-conf", "nginx_http_include", "ignore_settings")
	g.script("SLUICE_IGNORE_SETTINGS=nginx_conf kong start --nginx-conf custom.template; kong reload")
}

func TestKongStartReportsAFailure(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	for _, log := range []string{"", "/dev/stderr", "other.log"} {
		g := newKong(t, "KONG_PROXY_ERROR_LOG="+log)
		g.expect("start --proxy_listen "+taken.Addr().String(), 1, "address already in use")
	}
}

func TestDetachedGatewayKeepsLoggingToStandardOutput(t *testing.T) {
	t.Parallel()
	g := newKong(t, "KONG_PROXY_ACCESS_LOG=/dev/stdout")
	g.script("kong start >>out")
	g.proxy.must("GET", "/logged", nil, 404)
	g.script("kong stop; grep /logged out")
}

func TestStartStaysInTheForeground(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"exec kong",
		"exec kong docker-start",
		`exec "$(readlink kong)" kong start`,
		"KONG_NGINX_DAEMON=off exec kong start",
		"KONG_NGINX_DAEMON=on KONG_NGINX_MAIN_DAEMON=off exec kong restart",
		"echo nginx_daemon = off >kong.conf; exec kong start -c kong.conf",
		"exec kong start -c <(echo log_level = info)",
		"NOTIFY_SOCKET=$PWD/absent exec kong start",
	} {
		g := newKong(t)
		g.wrap = []string{"bash", "-c", `cd "${0%/*}"; PATH="$PWD:$PATH"; ` + line}
		g.startAndWait()
		g.stop()
		if out := g.proc.Output(); !strings.Contains(out, "proxy listening") || strings.Contains(out, "no effect") {
			t.Errorf("%s: want the gateway's log, and no ignored setting:\n%s", line, out)
		}
		isOff := strings.Contains(line, "off")
		if out := g.proc.Output(); strings.Contains(out, "daemon is off") != isOff {
			t.Errorf("%s: want nginx_daemon as the reason: %v, got:\n%s", line, isOff, out)
		}
	}
}
