package e2e

import (
	"context"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestManager runs the browser tests in controlplane/manager/tests against real control planes.
// MANAGER_SHOTS names a directory for screenshots.
func TestManager(t *testing.T) {
	if os.Getenv("MANAGER_TEST") == "" {
		t.Skip("make manager-test runs it")
	}
	testkit.Program(t, "node")
	testkit.Program(t, "npm")
	testkit.Program(t, "chromium")
	testkit.Program(t, "openssl")
	root, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	try := func(limit time.Duration, env []string, dir, name string, args ...string) error {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		command := exec.CommandContext(ctx, name, args...)
		command.Dir, command.Env, command.WaitDelay = dir, append(os.Environ(), env...), 5*time.Second
		out, err := command.CombinedOutput()
		t.Logf("%s %s:\n%s", name, strings.Join(args, " "), out)
		return err
	}
	if err := try(5*time.Minute, nil, root, "scripts/manager.sh", "--packages"); err != nil {
		t.Fatal(err)
	}

	manager := process.FreeAddress()
	c := newCluster(t, 1, "--admin_gui_listen", manager)
	if (&client{t: t, base: "http://" + manager}).try("GET", "/assets/", nil).checkStatus(404) != nil {
		testkit.Missing(t, "a control plane with the web UI; see make manager")
	}
	// A second control plane serves the UI under a path prefix and uses the expressions router. A proxy
	// also serves it, on a port that is not in admin_gui_url.
	prefixed := process.FreeAddress()
	unlisted := httptest.NewServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: prefixed}))
	t.Cleanup(unlisted.Close)
	other := newCluster(t, 0, "--admin_gui_listen", prefixed, "--admin_gui_url", "http://"+prefixed+"/ui",
		"--admin_gui_path", "/ui", "--router_flavor", "expressions")

	// A third control plane requires admin tokens and has a custom Lua plugin.
	locked, lockedAPI := process.FreeAddress(), process.FreeAddress()
	third := &cluster{t: t, prefix: filepath.Join(t.TempDir(), "cp"), clusterAddress: process.FreeAddress()}
	third.control = &program{t: t, name: "sluice-controlplane", args: []string{
		"--prefix", third.prefix, "--admin_listen", lockedAPI, "--admin_gui_listen", locked, "--cluster_listen", third.clusterAddress,
		"--status_listen", "off", "--enforce_rbac", "on",
		"--plugins", "bundled,greeter", "--lua_package_path", filepath.Join(root, "controlplane", "manager", "tests", "lua", "?.lua"),
	}}
	third.control.start()
	eventually(t, waitTimeout, func() error {
		return (&client{t: t, base: "http://" + lockedAPI}).try("GET", "/", nil).checkStatus(401)
	}, third.control)

	// A fourth control plane is for the tests with many entities.
	largeUI := process.FreeAddress()
	fourth := newCluster(t, 0, "--admin_gui_listen", largeUI)

	// The rollout tests get their own cluster, because they need two data planes and no other traffic.
	staged := process.FreeAddress()
	fifth := newCluster(t, 2, "--admin_gui_listen", staged)

	// A sixth control plane gets its nodes through the UI.
	joinUI := process.FreeAddress()
	sixth := newCluster(t, 0, "--admin_gui_listen", joinUI)
	bin, err := binDir()
	if err != nil {
		t.Fatal(err)
	}
	token := third.cli().must("admin-token", "create", "walker", "role=admin")
	if err := try(20*time.Minute, []string{
		"LOCKED_URL=http://" + locked, "LOCKED_ADMIN_URL=http://" + lockedAPI, "LOCKED_TOKEN=" + token,
		"MANAGER_URL=http://" + manager, "ADMIN_URL=" + c.base, "PROXY_URL=" + c.nodes[0].base,
		"PREFIXED_URL=http://" + prefixed + "/ui", "PREFIXED_ADMIN_URL=" + other.base,
		"E2E_BIN=" + bin, "JOIN_URL=http://" + joinUI, "JOIN_ADMIN_URL=" + sixth.base, "JOIN_PROXY_LISTEN=" + process.FreeAddress(),
		"PROXY_TLS_URL=https://" + c.nodes[0].tls, "LOGIN_PLANES=" + startLoginPlanes(t),
		"HTTPS_PLANE=" + startHTTPSPlane(t),
		"UNLISTED_URL=" + unlisted.URL + "/ui", "MANY_URL=http://" + largeUI, "MANY_ADMIN_URL=" + fourth.base,
		"ROLLOUT_URL=http://" + staged, "ROLLOUT_ADMIN_URL=" + fifth.base, "ROLLOUT_PROXY_URLS=" + fifth.nodes[0].base + "," + fifth.nodes[1].base,
	}, filepath.Join(root, "controlplane", "manager"), "npm", "test", "--silent"); err != nil {
		t.Fatal(err)
	}
}
