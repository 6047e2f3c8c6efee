package e2e

import (
	"os"
	"path/filepath"
	"testing"
)

// A node that lacks a custom plugin obeys the role that the control plane's copy declares, also for a config that
// was stored before the plugin declared one.
func TestRoleOfAPluginThatANodeLacks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	install := func(name, role string) {
		folder := filepath.Join(dir, "kong", "plugins", name)
		if err := os.MkdirAll(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		for file, text := range map[string]string{
			"handler.lua": `return {PRIORITY = 1000, VERSION = "1", SLUICE_ROLE = ` + role + `, access = function() kong.response.exit(401) end}`,
			"schema.lua":  `return {name = "` + name + `", fields = {{config = {type = "record", fields = {}}}}}`,
		} {
			if err := os.WriteFile(filepath.Join(folder, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	install("login", `"authentication"`)
	install("plain", "nil")
	c := newCluster(t, 0, "--plugins", "bundled,login,plain", "--lua_package_path", filepath.Join(dir, "?.lua"))
	n := c.addNode()
	upstream := newEcho(t, "up").URL
	for _, name := range []string{"login", "plain"} {
		c.addService(name, upstream, "/"+name)
		n.awaitRoute("/" + name)
	}
	c.must("POST", "/services/plain/plugins", object{"name": "plain"}, 201)
	c.must("POST", "/services/login/plugins", object{"name": "login"}, 201)
	awaitDenial := func(path string) {
		eventually(t, waitTimeout, func() error { return n.try("GET", path, nil).checkStatus(503) }, n.program)
	}
	awaitDenial("/login")
	n.get("/plain")

	install("plain", `"policy"`)
	c.control.stop()
	c.control.start()
	awaitDenial("/plain")
}
