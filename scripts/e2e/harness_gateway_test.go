package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// gateway is the sluice binary with both planes, configured as a Kong container is.
type gateway struct {
	*program
	admin, proxy *client
	prefix       string
}

// newGateway creates a gateway without starting it.
func newGateway(t *testing.T, env ...string) *gateway {
	t.Helper()
	dir, err := binDir()
	if err != nil {
		t.Fatal(err)
	}
	admin, proxy, prefix := process.FreeAddress(), process.FreeAddress(), filepath.Join(t.TempDir(), "prefix")
	return &gateway{
		admin: newAdminClient(t, admin), proxy: &client{t: t, base: "http://" + proxy}, prefix: prefix,
		program: &program{t: t, name: "sluice", dir: dir, args: []string{"kong", "docker-start"}, env: append([]string{
			"KONG_PREFIX=" + prefix,
			"KONG_ADMIN_LISTEN=" + admin,
			"KONG_PROXY_LISTEN=" + proxy,
			"KONG_ADMIN_GUI_LISTEN=off",
			"KONG_STATUS_LISTEN=" + process.FreeAddress(),
		}, env...)},
	}
}

// startInFrontOf starts a DB-less gateway that sends every request to url.
func startInFrontOf(t *testing.T, url string, env ...string) *gateway {
	t.Helper()
	document := fmt.Sprintf(`{_format_version: "3.0", services: [{name: app, url: %q, routes: [{name: all, paths: [/]}]}]}`, url)
	return newGateway(t, append(env, "KONG_DATABASE=off", "KONG_DECLARATIVE_CONFIG_STRING="+document)...).startAndWait()
}

// startAndWait starts the gateway and waits until it is healthy.
func (g *gateway) startAndWait() *gateway {
	g.t.Helper()
	g.start()
	eventually(g.t, waitTimeout, func() error {
		if out, code := g.cli().run("health"); code != 0 {
			return fmt.Errorf("health: %s", out)
		}
		return nil
	}, g.program)
	return g
}

// await waits until the proxy responds to a path with a status.
func (g *gateway) await(path string, status int) {
	g.t.Helper()
	eventually(g.t, waitTimeout, func() error { return g.proxy.try("GET", path, nil).checkStatus(status) }, g.program)
}

// expect runs a command and checks its exit code and parts of its output.
func (g *gateway) expect(line string, code int, parts ...string) string {
	g.t.Helper()
	out, got := g.cli().run(strings.Fields(line)...)
	if got != code {
		g.t.Fatalf("sluice %s: exit code %d, want %d:\n%s", line, got, code, out)
	}
	for _, part := range parts {
		if !strings.Contains(out, part) {
			g.t.Errorf("sluice %s: output lacks %q:\n%s", line, part, out)
		}
	}
	return out
}

// script runs shell commands in the gateway's folder. They must succeed, and leave no process that holds their output open.
func (g *gateway) script(commands string) string {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(g.t.Context()), waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-ec", `PATH="$PWD:$PATH"; `+commands)
	cmd.Dir = g.dir
	cmd.Env = append(process.Environ(), g.env...)
	cmd.WaitDelay = waitTimeout
	out, err := cmd.CombinedOutput()
	if err != nil {
		g.t.Fatalf("%s: %v\n%s", commands, err, out)
	}
	return string(out)
}

// watchedDocument has one route, which responds 200. More plugins can be appended to it.
func watchedDocument(path string) string {
	return fmt.Sprintf("_format_version: '3.0'\nroutes:\n- paths: [%s]\n  plugins:\n  - {name: request-termination, config: {status_code: 200}}\n", path)
}

func startWatching(t *testing.T, path string) *gateway {
	t.Helper()
	g := newGateway(t, "KONG_DATABASE=off", "KONG_DECLARATIVE_CONFIG="+path)
	g.args = []string{"start", "--watch"}
	return g.startAndWait()
}
