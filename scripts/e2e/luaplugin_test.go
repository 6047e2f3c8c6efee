package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestLuaPlugin(t *testing.T) {
	path, err := filepath.Abs("testdata/lua/?.lua")
	if err != nil {
		t.Fatal(err)
	}
	installed := []string{"--plugins", "bundled,badge-auth,absent", "--lua_package_path", path}
	c := newCluster(t, 0, installed...)
	n, upstream := c.addNode(installed...), newEcho(t, "up").URL
	wait, badge := headers{"X-Sluice-Wait", "all"}, headers{"X-Badge", "b1"}
	contains := func(r *response, want string) {
		t.Helper()
		if !strings.Contains(string(r.body), want) {
			t.Errorf("%s: got %s, want %s", r.what, r.body, want)
		}
	}
	c.serve("one", upstream, "/one")
	contains(c.must("GET", "/schemas/plugins/badge-auth", nil, 200), "X-Badge")
	contains(c.must("POST", "/plugins", object{"name": "absent"}, 400), "lua_package_path")
	c.pluginOn("one", "badge-auth", object{})
	n.must("GET", "/one", nil, 401, badge) // caches the miss
	n.must("POST", "/one", nil, 500, badge)

	c.must("POST", "/consumers", object{"username": "holder"}, 201)
	c.must("POST", "/consumers/holder/badges", object{"code": "b1"}, 201, wait)
	contains(n.must("GET", "/one", nil, 200, badge), "holder 1")

	// Sandboxed code sees neither the entities nor the cache of another workspace.
	probe := object{"access": []string{`kong.response.exit(200, type(kong.db.badges:select_by_code("b1")) ..
		type(kong.db.badges:each()()) .. type(kong.cache:get("badge b1")))`}}
	c.must("POST", "/workspaces", object{"name": "team"}, 201)
	for workspace, want := range map[string]string{"/default": "tabletabletable", "/team": "nilnilnil"} {
		c.must("POST", workspace+"/routes", object{"name": "probe", "paths": []string{workspace}}, 201)
		c.must("POST", workspace+"/routes/probe/plugins", object{"name": "pre-function", "config": probe}, 201, wait)
		contains(n.must("GET", workspace, nil, 200), want)
	}

	c.must("DELETE", "/badges/b1", nil, 204, wait)
	contains(n.must("GET", "/one", nil, 401, badge), "delete:b1")

	c.must("POST", "/config", object{
		"_format_version": "3.0",
		"services":        []object{{"url": upstream, "routes": []object{{"paths": []string{"/one"}}}}},
		"plugins":         []object{{"name": "badge-auth"}},
		"consumers":       []object{{"username": "declared", "badges": []object{{"code": "b1"}}}},
	}, 201, wait)
	contains(n.must("GET", "/one", nil, 200, badge), "declared 1")
}
