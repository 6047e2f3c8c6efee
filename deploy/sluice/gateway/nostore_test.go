package gateway

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// offline returns a command line whose gateway has a prefix and no listeners but those in line.
func offline(prefix, line string) []string {
	flags := strings.Fields("--admin_listen=off --admin_gui_listen=off --status_listen=off --proxy_listen=off")
	return slices.Concat(flags, []string{"--prefix=" + prefix}, strings.Fields(line))
}

func TestFailedCommandLeavesNoStore(t *testing.T) {
	testkit.Integration(t)
	t.Chdir(t.TempDir())
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()

	invalid := tempFile(t, "kong.yml", "_format_version: '3.0'\nservices: [{port: -1}]")
	lateFailures := []string{
		"token create",
		"token create --address nonsense",
		"admin-token create a role=nonsense",
		"config db_import " + invalid,
		"migrate --from " + invalid,
		"start --enforce_rbac on --declarative_config " + invalid,
		"start --admin_listen " + taken.Addr().String(),
		"start --proxy_listen " + taken.Addr().String(),
	}

	p := singleProcessProgram(plugins.Bundled())
	p.Stdout = io.Discard
	p.Stderr = io.Discard

	lines := slices.Clone(lateFailures)
	for _, c := range p.Commands[1:] { // a plain start would not return
		lines = append(lines, c.Name, c.Name+" "+invalid)
	}

	for _, line := range lines {
		prefix := t.TempDir()
		if p.Run(offline(prefix, line)) == 0 {
			continue
		}

		for _, name := range []string{settings.StoreFile, controlplane.TokenFile, "usage.db"} {
			if _, err := os.Stat(filepath.Join(prefix, name)); err == nil {
				t.Errorf("%s failed and left %s", line, name)
			}
		}
		if p.Run(offline(prefix, "backup -")) == 0 {
			t.Errorf("%s failed, and backup then succeeded", line)
		}
	}

	// A store that was there stays.
	prefix := t.TempDir()
	runCommand(t, 0, offline(prefix, "admin-token create survivor")...)
	for _, line := range lateFailures {
		if p.Run(offline(prefix, line)) == 0 {
			t.Errorf("%s succeeded, want a failure", line)
		}
	}
	tokens, _ := runCommand(t, 0, offline(prefix, "admin-token list")...)
	wantTexts(t, tokens, "survivor")
}

func TestACommandNamesTheStoreThatItCreates(t *testing.T) {
	t.Chdir(t.TempDir())
	file := tempFile(t, "kong.yml", "_format_version: '3.0'\nservices: [{name: a, host: a.test}]")
	for _, line := range []string{"admin-token create NAME", "token create --address a.test:8005", "config db_import " + file, "migrate --from " + file} {
		prefix := filepath.Join(t.TempDir(), "mistyped")
		_, first := runCommand(t, 0, offline(prefix, line)...)
		wantTexts(t, first, "created the new store "+filepath.Join(prefix, settings.StoreFile), "--prefix")

		if _, later := runCommand(t, 0, offline(prefix, "admin-token create other")...); strings.Contains(later, "new store") {
			t.Errorf("after %s: got %q, want no warning of a store that existed", line, later)
		}
	}
}
