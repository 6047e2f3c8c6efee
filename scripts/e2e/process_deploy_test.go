package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The health and drain commands reach a running process that has the same settings.
func TestHealthAndDrain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]

	for _, p := range []*program{c.control, n.program} {
		for _, words := range [][]string{{"health"}, {"kong", "health"}} {
			if out, err := p.cli(p.args...).try(words...); err != nil || !strings.Contains(out, "ready") {
				t.Errorf("%s %v: %v: %s", p.name, words, err, out)
			}
		}
		if out, err := p.cli(p.args...).try("kong", "migrations", "bootstrap"); err != nil || !strings.Contains(out, "nothing to do") {
			t.Errorf("%s migrations: %v: %s", p.name, err, out)
		}
		if out, err := p.cli(p.args...).try("config"); err != nil || !strings.Contains(out, "\n#status_listen = ") {
			t.Errorf("%s config: %v: %s", p.name, err, out)
		}
	}

	if out, err := n.cli(n.args...).try("drain", "0"); err != nil {
		t.Errorf("drain: %v: %s", err, out)
	}
	if out, err := n.cli(n.args...).try("health"); err == nil || !strings.Contains(out, "draining") {
		t.Errorf("health of a drained node: %v: %s", err, out)
	}
	// A draining node still serves the requests that arrive.
	if err := n.client.try("GET", "/", nil).checkStatus(404); err != nil {
		t.Error(err)
	}

	n.stop()
	if out, err := n.cli(n.args...).try("health"); err == nil {
		t.Errorf("health of a node that has ended: %s", out)
	}
}

// The commands that Kong's scripts, systemd units and container hooks use to stop and reload a gateway
// work with Sluice.
func TestKongCommands(t *testing.T) {
	t.Parallel()
	document := filepath.Join(t.TempDir(), "kong.yml")
	declare := func(service string) {
		t.Helper()
		if err := os.WriteFile(document, []byte("_format_version: '3.0'\nservices:\n- name: "+service+"\n  host: h\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	declare("first")
	c := newCluster(t, 1, "--database", "off", "--declarative_config", document)
	n := c.nodes[0]

	does := func(p *program, want string, words ...string) {
		t.Helper()
		if out, err := p.cli().try(slices.Concat(words, p.args)...); err != nil || !strings.Contains(out, want) {
			t.Errorf("%s %v: %v: %s", p.name, words, err, out)
		}
	}
	refuses := func(p *program, want string, words ...string) {
		t.Helper()
		if out, err := p.cli().try(slices.Concat(words, p.args)...); err == nil || !strings.Contains(out, want) {
			t.Errorf("%s %v: %v: %s", p.name, words, err, out)
		}
	}

	c.get("/services/first")
	declare("second")
	does(c.control, "is reloading", "kong", "reload")
	eventually(t, waitTimeout, func() error { return c.try("GET", "/services/second", nil).checkStatus(200) }, c.control)
	c.must("GET", "/services/first", nil, 404)
	does(n.program, "is reloading", "kong", "reload")
	n.awaitOutput("certificates reloaded")

	does(c.control, "parse successful", "kong", "config", "parse", document)
	exported := filepath.Join(t.TempDir(), "out.yml")
	does(c.control, "", "kong", "config", "db_export", exported)
	refuses(c.control, "exists", "kong", "config", "db_export", exported)
	does(c.control, "parse successful", "config", "parse", exported)
	if text, err := os.ReadFile(exported); err != nil || !strings.Contains(string(text), "second") {
		t.Errorf("exported %q, %v", text, err)
	}

	declare("'a service'")
	refuses(c.control, "invalid", "config", "parse", document)
	refuses(c.control, "a service", "kong", "check")
	refuses(c.control, "a service", "kong", "reload")
	declare("second")

	file := filepath.Join(t.TempDir(), "kong.conf")
	for text, good := range map[string]bool{"log_level = info\n": true, "log_level = loud\n": false} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, p := range []*program{c.control, n.program} {
			if good {
				does(p, "is valid", "kong", "check", file)
			} else {
				refuses(p, "log_level", "kong", "check", file)
			}
		}
	}

	refuses(n.program, "wait", "kong", "quit", "--wait=soon")
	does(n.program, "has stopped", "kong", "quit", "--wait=0.2", "--timeout", "30")
	n.awaitExit(waitTimeout)
	refuses(n.program, "is not running", "kong", "quit")
	does(c.control, "has stopped", "kong", "stop")
	c.control.awaitExit(waitTimeout)
	refuses(c.control, "is not running", "kong", "reload")
}
