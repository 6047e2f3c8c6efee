package e2e

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestQuickstart runs the commands that scripts/quickstart.sh prints, then tears the setup down.
func TestQuickstart(t *testing.T) {
	t.Parallel()
	testkit.Program(t, "curl")
	testkit.Program(t, "make")

	home := filepath.Join(t.TempDir(), "home")
	environ := append(process.Environ(), "QUICKSTART_HOME="+home, "SLUICE_PROXY_LISTEN=meant for another gateway")
	// "down" also removes the quickstart's containers, so it must not reach the user's Docker.
	environ = append(environ, "DOCKER_CONTEXT=", "DOCKER_HOST=unix://"+filepath.Join(home, "none.sock"))
	script := filepath.Join(builtCheckout(t), "scripts", "quickstart.sh")

	var addresses []string
	for _, name := range []string{"PROXY", "PROXY_TLS", "ADMIN", "MANAGER", "CLUSTER", "CONTROL_STATUS", "DATA_STATUS", "UPSTREAM"} {
		address := process.FreeAddress()
		_, port, err := net.SplitHostPort(address)
		if err != nil {
			t.Fatal(err)
		}
		addresses = append(addresses, address)
		environ = append(environ, "QUICKSTART_"+name+"_PORT="+port)
	}

	run := func(args ...string) (string, error) {
		t.Helper()
		// The test's context is already canceled when the cleanup runs "down".
		command := exec.CommandContext(context.WithoutCancel(t.Context()), "bash", append([]string{script}, args...)...)
		command.Env = environ
		out, err := command.CombinedOutput()
		return string(out), err
	}
	t.Cleanup(func() { _, _ = run("down") })

	out, err := run("--local")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	commands := regexp.MustCompile(`(?m)^  (curl .*)$`).FindAllStringSubmatch(out, -1)
	if len(commands) != 3 || !strings.Contains(out, "quickstart.sh down") {
		t.Fatalf("it prints:\n%s", out)
	}
	for _, command := range commands {
		eventually(t, waitTimeout, func() error {
			out, err := exec.Command("sh", "-c", command[1]+" --silent --show-error").CombinedOutput()
			if !regexp.MustCompile(`^HTTP/1\.1 20[01] `).Match(out) {
				return errors.New(command[1] + ": " + string(out))
			}
			return err
		})
	}

	if out, err := run("--local"); err == nil || !strings.Contains(out, "already running") {
		t.Errorf("a second start: %v\n%s", err, out)
	}

	if err := os.WriteFile(filepath.Join(home, "mine"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := run("down"); err != nil || !strings.Contains(out, "not ours") {
		t.Errorf("down: %v\n%s", err, out)
	}
	for _, address := range addresses {
		if err := process.CheckFree(address); err != nil {
			t.Errorf("left behind: %v", err)
		}
	}
	left, err := os.ReadDir(home)
	if err != nil || len(left) != 1 {
		t.Errorf("%d files are left (%v)", len(left), err)
	}

	// Teardown is idempotent.
	if out, err := run("down"); err != nil {
		t.Errorf("down again: %v\n%s", err, out)
	}

	// If a port is in use, the error names it and nothing starts.
	taken, err := net.Listen("tcp", addresses[2])
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	_, port, _ := net.SplitHostPort(addresses[2])
	if out, err := run("--local"); err == nil || !strings.Contains(out, "port "+port+" is taken") {
		t.Errorf("with a taken port: %v\n%s", err, out)
	}
	if err := process.CheckFree(addresses[0]); err != nil {
		t.Error(err)
	}
}

// builtCheckout returns a checkout in which make has nothing to do, because bin holds the binaries under
// test. In the real one, make would replace binaries that other tests are running.
func builtCheckout(t *testing.T) string {
	t.Helper()
	bin, err := binDir()
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	if err := errors.Join(os.Symlink(bin, filepath.Join(root, "bin")), os.Mkdir(filepath.Join(root, "scripts"), 0o700)); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"go.work", "scripts/quickstart.sh"} {
		copyFile(t, filepath.Join(root, file), filepath.Join("..", "..", file))
	}
	saveText(t, filepath.Join(root, "Makefile"), "build:\n")
	return root
}
