package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Online and offline backups are equivalent. After a restore, a node that joined after the backup is
// still accepted by its certificate.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")

	file := filepath.Join(t.TempDir(), "hot.db")
	c.cli().must("backup", file)
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode of the backup: %v, %v", info, err)
	}
	if out, err := c.cli().try("backup", file); err == nil {
		t.Errorf("a backup over a file: %s", out)
	}

	n := c.joinNode(c.cli().must("token", "create"))
	c.addService("two", up.URL, "/two")
	if out, err := c.cli().try("restore", file); err == nil || !strings.Contains(out, "in use") {
		t.Errorf("restore while it runs: %s %v", out, err)
	}

	backupToStdout(c, file+".piped")
	if out := c.cli().must("verify", file+".piped"); !strings.Contains(out, "good") {
		t.Errorf("a backup through a pipe: %s", out)
	}

	c.control.stop()
	c.cli().must("backup", file+".cold")
	backupToStdout(c, file+".half")
	if err := os.Truncate(file+".half", 20000); err != nil {
		t.Fatal(err)
	}
	if out, err := c.cli().try("restore", file+".half"); err == nil || !strings.Contains(out, "read the backup") {
		t.Errorf("restore of half a backup: %s %v", out, err)
	}

	c.cli().must("restore", file)
	c.control.start()
	c.awaitAdminAPI()
	for _, each := range c.nodes {
		c.awaitState(each, "applied")
		eventually(t, waitTimeout, func() error { return each.try("GET", "/two", nil).checkStatus(404) }, each.program)
		each.get("/one")
	}

	c.control.stop()
	c.cli().must("restore", file+".cold")
	c.control.start()
	c.awaitAdminAPI()
	for _, each := range c.nodes {
		each.awaitRoute("/two")
	}
	c.awaitState(n, "applied")
}

// backupToStdout writes a backup to file through standard output.
func backupToStdout(c *cluster, file string) {
	c.t.Helper()
	out, err := os.Create(file)
	if err != nil {
		c.t.Fatal(err)
	}
	command := newCLI(c.t, "--prefix", c.prefix).command(c.t.Context(), "backup", "-")
	command.Stdout = out
	if err := errors.Join(command.Run(), out.Close()); err != nil {
		c.t.Fatal(err)
	}
}

// verify reports corruption in a store without modifying it.
func TestVerifyCommand(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.must("POST", "/services", form("name", "one", "url", "http://127.0.0.1:1"), 201)
	c.must("POST", "/services/one/routes", form("name", "one", "paths[]", "/one"), 201)
	check := func(code int, want string, args ...string) {
		t.Helper()
		out, got := newCLI(t, "--prefix", c.prefix, "verify").run(args...)
		if got != code || !strings.Contains(out, want) {
			t.Errorf("verify %q: exit code %d, want %d and %q:\n%s", args, got, code, want, out)
		}
	}
	check(0, "good: lineage")
	check(0, `"running": true`, "--json")
	file := filepath.Join(t.TempDir(), "b.db")
	c.cli().must("backup", file)
	check(0, "good: lineage", file)
	check(1, "in use", filepath.Join(c.prefix, "sluice.db"))
	check(1, "no such file", file+".none")
	check(2, "unexpected argument", file, file)
	c.control.stop()
	check(0, `"running": false`, "--json")

	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for name, damaged := range map[string][]byte{
		"a flipped letter": []byte(strings.ReplaceAll(string(b), `"name":"one"`, `"name":"onE"`)),
		"torn":             b[:len(b)/2],
		"noise":            []byte(strings.Repeat("noise", 10000)),
		"empty":            nil,
	} {
		if err := os.WriteFile(file, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		check(3, "problems", file)
		check(3, `"problems": [`, file, "--json")
		if out, err := c.cli().try("restore", file); err == nil {
			t.Errorf("%s: restored: %s", name, out)
		}
		if after, err := os.ReadFile(file); err != nil || string(after) != string(damaged) {
			t.Errorf("%s: verify has changed the file: %v", name, err)
		}
	}
	c.control.start() // starts normally, because verify did not change the store
	c.awaitAdminAPI()
	c.get("/services/one")
}
