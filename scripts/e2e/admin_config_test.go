package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// POST /config replaces the whole configuration, for every value of the database setting.
func TestDeclarativeConfig(t *testing.T) {
	t.Parallel()
	for _, database := range []string{"postgres", "off"} {
		t.Run(database, func(t *testing.T) {
			c := newCluster(t, 1, "--database", database, "--declarative_config_string", `{_format_version: "3.0"}`)
			n := c.nodes[0]
			up := newEcho(t, "up")
			yaml := strings.ReplaceAll(`
_format_version: "3.0"
services:
- name: one
  url: UP
  routes:
  - name: one
    paths: [/one]
consumers:
- username: luka
  keyauth_credentials:
  - key: luka-key
plugins:
- name: key-auth
`, "UP", up.URL)

			loaded := c.must("POST", "/config", form("config", yaml), 201)
			if loaded.field("services") == nil || loaded.field("routes") == nil {
				t.Errorf("what was loaded: %s", loaded.body)
			}
			n.awaitRoute("/one")
			n.must("GET", "/one", nil, 401)
			n.get("/one", headers{"apikey", "luka-key"})

			c.must("POST", "/config", object{
				"_format_version": "3.0", "services": []object{{"name": "two", "url": up.URL, "routes": []object{{"name": "two", "paths": []string{"/two"}}}}},
			}, 201)
			n.awaitRoute("/two")
			n.get("/two")
			n.must("GET", "/one", nil, 404)
			if rows := c.get("/consumers").list("data"); len(rows) != 0 {
				t.Errorf("consumers are left: %v", rows)
			}

			head := func() any { return c.get("/history").list("data")[0]["revision"] }
			revision := head()
			preview := c.must("POST", "/config?dry_run=1", object{
				"_format_version": "3.0", "services": []object{{"name": "two", "url": up.URL, "retries": 1}, {"name": "three", "url": up.URL}},
			}, 200)

			for path, want := range map[string]any{
				"created": 1.0, "updated": 1.0, "deleted": 1.0, "changes": 3.0,
			} {
				if got := preview.field(path); got != want {
					t.Errorf("%s of the preview is %v, want %v: %s", path, got, want, preview.body)
				}
			}
			if first := preview.list("entities")[0]; first["operation"] != "delete" || first["kind"] != "routes" || first["name"] != "two" {
				t.Errorf("the first change is %v", first)
			}
			if !strings.Contains(string(preview.body), `{"after":1,"before":5,"field":"retries","secret":false}`) {
				t.Errorf("the preview does not show retries: %s", preview.body)
			}

			c.must("POST", "/config?dry_run=1", object{"_format_version": "3.0", "services": []object{{"name": "x", "port": "y"}}}, 400)
			c.must("GET", "/services/three", nil, 404)
			if now := head(); now != revision {
				t.Errorf("a preview led from revision %v to %v", revision, now)
			}

			for name, bad := range map[string]any{
				"no version":  object{"services": []object{}},
				"unknown key": object{"_format_version": "3.0", "colours": []object{}},
				"bad entity":  object{"_format_version": "3.0", "services": []object{{"name": "x", "port": "y"}}},
			} {
				if r := c.must("POST", "/config", bad, 400); r.field("code") != 14.0 {
					t.Errorf("%s: %s", name, r.body)
				}
			}
			n.get("/two")
			c.must("POST", "/config", `{"_format`, 400)

			if database == "off" {
				c.must("POST", "/services", form("name", "x", "host", "h"), 405)
				if controlHash, nodeHash := c.get("/status").field("configuration_hash"),
					n.status.get("/status").field("configuration_hash"); controlHash == nil || controlHash != nodeHash {
					t.Errorf("the control plane has the configuration %v, the data plane %v", controlHash, nodeHash)
				}
			}
		})
	}
}

// TestDatabaseImport merges files into the configuration as `kong config db_import` does, with the
// control plane running and stopped.
func TestDatabaseImport(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("stays", up.URL, "/stays")
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "kong.yml")
		if err := os.WriteFile(path, []byte("_format_version: '3.0'\n"+strings.ReplaceAll(text, "UP", up.URL)), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	first := file("services: [{name: one, url: UP, routes: [{name: one, paths: [/one]}]}]")
	expectOutput := func(got, want string) {
		t.Helper()
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	expectOutput(c.cli().must("config", "db_import", first), "import successful: 2 created, 0 updated")
	expectOutput(c.cli().must("config", "db_import", first), "import successful: 0 created, 0 updated")
	n.awaitRoute("/one")
	n.get("/one")

	wrong := file("services: [{name: two, host: h}, {name: three, port: -1}]\nroutes: [{name: r, paths: [/r], service: none}]")
	refused := func() {
		t.Helper()
		out, code := c.cli().run("config", "db_import", wrong)
		if code != 1 {
			t.Errorf("db_import of a bad file: exit code %d, want 1", code)
		}
		expectOutput(out, `kong.yml:2: services[2] "three": port: value should be between 0 and 65535`)
		expectOutput(out, `kong.yml:2: services[2] "three": host: required field missing`)
		expectOutput(out, `kong.yml:3: routes[1] "r": invalid reference 'service: none'`)
	}
	refused()
	c.must("GET", "/services/two", nil, 404)

	c.control.stop()
	refused()
	second := file("services: [{name: one, url: UP, retries: 1}]\nroutes: [{name: two, paths: [/two], service: stays}]")
	expectOutput(c.cli().must("config", "db_import", second), "import successful: 1 created, 1 updated")
	c.control.start()
	c.awaitAdminAPI()
	n.awaitRoute("/two")
	for _, path := range []string{"/stays", "/one", "/two"} {
		n.get(path)
	}
	if got := c.get("/services/one").field("retries"); got != 1.0 {
		t.Errorf("retries are %v", got)
	}
	if row := c.get("/history").list("data")[0]; row["actor"] != "command line" || row["changes"] != 2.0 {
		t.Errorf("the history has %v", row)
	}
}
