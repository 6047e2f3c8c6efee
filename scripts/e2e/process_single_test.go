package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/kube"
	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// Kong's controller polls /status on the Admin API, pushes a configuration when its hash is all zeros, and
// relies on /status/ready to keep traffic away until then.
func TestDBLessIsReadyOnceConfigured(t *testing.T) {
	t.Parallel()
	start := func(env ...string) (*gateway, *client) {
		address := process.FreeAddress()
		g := newGateway(t, append(env, "KONG_DATABASE=off", "KONG_STATUS_LISTEN="+address)...).startAndWait()
		return g, &client{t: t, base: "http://" + address}
	}
	g, status := start()
	status.must("GET", "/status/ready", nil, 503)
	for _, c := range []*client{g.admin, status} {
		if r := c.get("/status"); !strings.Contains(string(r.body), `"configuration_hash":"`+strings.Repeat("0", 32)) {
			t.Errorf("%s/status has a configuration hash: %s", c.base, r.body)
		}
	}
	g.admin.must("POST", "/config", object{"_format_version": "3.0", "upstreams": []object{{"name": "kong"}}}, 201)
	eventually(t, waitTimeout, func() error { return status.try("GET", "/status/ready", nil).checkStatus(200) }, g.program)

	_, status = start(`KONG_DECLARATIVE_CONFIG_STRING={"_format_version":"3.0"}`)
	status.get("/status/ready")
}

// The controller writes nothing for an empty cluster, which must count as a configuration too.
func TestDBLessIsReadyOnceKubernetesIsListed(t *testing.T) {
	t.Parallel()
	c, address := kube.StartForTest(t, kube.Options{}), process.FreeAddress()
	c.StopAPIServer()
	g := newGateway(t, "KONG_DATABASE=off", "KONG_STATUS_LISTEN="+address, "SLUICE_KUBERNETES_CONTROLLER=on", "SLUICE_KUBECONFIG="+c.Kubeconfig).startAndWait()
	status := &client{t: t, base: "http://" + address}
	status.must("GET", "/status/ready", nil, 503)
	if err := c.StartAPIServer(t.Context()); err != nil {
		t.Fatal(err)
	}
	eventually(t, 4*waitTimeout, func() error { return status.try("GET", "/status/ready", nil).checkStatus(200) }, g.program)
}

func TestDBLessOpensOnlyTheProxyPort(t *testing.T) {
	t.Parallel()
	ss := testkit.Program(t, "ss")
	g := newGateway(t, "KONG_DATABASE=off", `KONG_DECLARATIVE_CONFIG_STRING={"_format_version":"3.0"}`,
		"KONG_ADMIN_LISTEN=off", "KONG_STATUS_LISTEN=off").startAndWait()
	sockets, err := exec.CommandContext(t.Context(), ss, "-ltnp").Output()
	if n := strings.Count(string(sockets), fmt.Sprintf("pid=%d,", g.proc.PID())); err != nil || n != 1 {
		t.Errorf("%d listening sockets (%v), want only the proxy's", n, err)
	}
}

func TestSingleProcessDBLess(t *testing.T) {
	t.Parallel()
	up, file := newEcho(t, "up"), filepath.Join(t.TempDir(), "kong.yml")
	declare := func(path string) {
		saveText(t, file, fmt.Sprintf("_format_version: '3.0'\nservices:\n- name: s\n  url: %s\n  routes:\n  - paths: [%s]\n", up.URL, path))
	}
	declare("/first")
	g := newGateway(t, "KONG_DATABASE=off", "KONG_DECLARATIVE_CONFIG="+file, "KONG_ADMIN_LISTEN=off", "KONG_STATUS_LISTEN=off").startAndWait()
	g.proxy.get("/first")
	if log := g.proc.Output(); strings.Contains(log, "WARN") || strings.Contains(log, "--join") {
		t.Errorf("a plain start logs a warning or a join token:\n%s", log)
	}
	declare("/reloaded")
	g.expect("kong reload", 0)
	g.await("/reloaded", 200)
	g.expect("quit", 0)
	if code := g.proc.ExitCode(); code != 0 {
		t.Errorf("exit code %d", code)
	}

	// After a restart, even the first response reflects the changed file, not the cached configuration.
	declare("/restarted")
	g.start()
	var first *response
	eventually(t, waitTimeout, func() error { first = g.proxy.try("GET", "/restarted", nil); return first.err }, g.program)
	if err := first.checkStatus(200); err != nil {
		t.Error(err)
	}
	g.stop()
	declare("no-slash")
	g.expect("start", 1, "declarative_config", "paths")
}

func TestSingleProcessWithStore(t *testing.T) {
	t.Parallel()
	g := newGateway(t, "KONG_CLUSTER_LISTEN="+process.FreeAddress()).startAndWait()
	g.admin.must("POST", "/services", form("name", "s", "url", newEcho(t, "up").URL), 201)
	g.admin.must("POST", "/services/s/routes", form("paths[]", "/s"), 201, waitForAll)
	g.proxy.get("/s")
	joined := newGateway(t, "KONG_ROLE=data_plane", "SLUICE_JOIN="+strings.TrimSpace(g.expect("token create", 0))).startAndWait()
	joined.proxy.get("/s")
	if joined.admin.try("GET", "/", nil).err == nil {
		t.Error("role=data_plane serves the Admin API")
	}
	g.signal(syscall.SIGKILL)
	g.proc.ExitCode()
	g.env = append(g.env, "SLUICE_STORE_ENCRYPTION_KEY="+strings.Repeat("ab", 32))
	g.startAndWait().proxy.get("/s")
	g.expect("drain 0", 0)
	g.expect("health", 1, "503")
	g.stop()

	g.env = append(g.env, "KONG_ROLE=control_plane")
	g.startAndWait().admin.get("/services/s")
	if g.proxy.try("GET", "/s", nil).err == nil {
		t.Error("role=control_plane proxies")
	}
}

func TestSingleProcessCommands(t *testing.T) {
	t.Parallel()
	g, conf := newGateway(t), filepath.Join(t.TempDir(), "kong.conf")
	g.expect("--help", 0, "Everyday commands:\n  start", "Example:\n  sluice start")
	g.expect("backup --help", 0, "Usage: sluice backup FILE")
	g.expect("--version", 0, "sluice ")
	g.expect("config", 0, "#cluster_listen = off", "#port_maps =")
	g.expect("frobnicate", 2, "unknown command")
	g.expect("--role both", 1, "role", "data_plane", "control_plane")
	g.expect("--join x", 1, "requires role = data_plane")
	g.expect("check "+saveText(t, conf, "role = data_plane\n"), 1, "join must be set")
	g.expect("check "+saveText(t, conf, "role = control_plane\n"), 0, "is valid")
	g.expect("check "+saveText(t, conf, "mem_cache_size = much\n"), 1, "mem_cache_size")
	// As in Kong, a node can run with only the Admin API and no proxy listener.
	newGateway(t, "KONG_PROXY_LISTEN=off").startAndWait().admin.get("/services")
}

func TestJoinTokenNeedsAnAddress(t *testing.T) {
	t.Parallel()
	g := newGateway(t)
	g.expect("token create", 1, "cluster_listen is off")
	g.startAndWait()
	g.expect("token create", 1, "cluster_listen is off")
	g.expect("token list --json", 0, "[]")
	g.expect("token create --json --address other.test:9005", 0, "sluice start --role data_plane", "@other.test:9005'")
}
