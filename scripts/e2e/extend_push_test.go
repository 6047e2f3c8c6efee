package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// saveStampFolder writes the plugin stamp in version v1 to a new folder, and returns the path of its handler.
func saveStampFolder(t *testing.T, folder string) string {
	t.Helper()
	if err := os.MkdirAll(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	saveText(t, filepath.Join(folder, "schema.lua"), fmt.Sprintf(stampSchema, ""))
	return saveText(t, filepath.Join(folder, "handler.lua"), stampHandler("v1"))
}

func TestPluginPush(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.addService("api", newEcho(t, "api").URL, "/api")
	rock := t.TempDir()
	handler := saveStampFolder(t, filepath.Join(rock, "kong", "plugins", "stamp"))

	expectAllWords(t, c.cli().must("plugin", "push", rock), "Pushed plugin stamp", "live on 1 of 1")
	c.must("PATCH", "/custom-plugins/stamp", object{"tags": []string{"team"}}, 200)
	c.must("POST", "/routes/api/plugins", object{"name": "stamp"}, 201, waitForAll)
	expectStamp(t, c.nodes[0], "v1 plain")
	expectAllWords(t, c.cli().must("plugin", "push", rock), "unchanged")

	saveText(t, handler, stampHandler("v2"))
	c.cli().must("plugin", "push", rock)
	expectStamp(t, c.nodes[0], "v2 plain")
	expectAllWords(t, string(c.get("/custom-plugins/stamp").body), `"tags":["team"]`)

	expectAllWords(t, c.cli().mustFail("plugin", "push", "--name", "acl", rock), `name "acl"`, "--name")
	expectAllWords(t, c.cli().mustFail("plugin", "push", "--name", "a b", rock), `name "a b"`, "--name")
	saveText(t, handler, "\nerror('no')")
	expectAllWords(t, c.cli().mustFail("plugin", "push", rock), handler+":2: no")
	expectStamp(t, c.nodes[0], "v2 plain")
}

func TestPluginPushWatch(t *testing.T) {
	t.Parallel()
	c := newStampCluster(t, 1)
	folder := filepath.Join(t.TempDir(), "stamp")
	handler := saveStampFolder(t, folder)
	watcher := &program{t: t, name: "sluice-controlplane", args: []string{"plugin", "push", "--watch", "--prefix", c.prefix, folder}}
	watcher.start()
	watcher.awaitOutput("unchanged")

	saveText(t, handler, "\n\nreturn }")
	watcher.awaitOutput(handler + ":3:")
	saveText(t, handler, stampHandler("v2"))
	c.nodes[0].awaitResponse("/api", 200, "v2 7")

	daos := saveText(t, filepath.Join(folder, "daos.lua"), "return {}")
	watcher.awaitOutput(daos)
	saveText(t, handler, stampHandler("v3"))
	if err := os.Remove(daos); err != nil {
		t.Fatal(err)
	}
	c.nodes[0].awaitResponse("/api", 200, "v3 7")
	watcher.stop()
}

func TestPrintedPluginIsAppliedWithOtherFiles(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	dir := t.TempDir()
	folder := filepath.Join(dir, "stamp")
	saveStampFolder(t, folder)

	printed := binaryCLI(t, "sluice").must("plugin", "push", "--print", folder)
	definition := saveText(t, filepath.Join(dir, "stamp.yaml"), printed+"\n")
	use := saveText(t, filepath.Join(dir, "use.yaml"), `{_format_version: "3.0", _info: {select_tags: [team]}, plugins: [{name: stamp}]}`)
	expectAllWords(t, c.cli().must("apply", "--yes", definition, use), "\n      +function Stamp:access(conf)\n")
	expectAllWords(t, c.cli().must("plugin", "push", folder), "unchanged")
}

func TestReloadReportsChangedPluginFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	handler := saveStampFolder(t, filepath.Join(dir, "kong", "plugins", "stamp"))
	path := dir + "/?.lua"
	g := newGateway(t, "KONG_PLUGINS=bundled,stamp", "KONG_LUA_PACKAGE_PATH="+path).startAndWait()
	installed := []string{"--plugins", "bundled,stamp", "--lua_package_path", path}
	c := newCluster(t, 0, installed...)
	n := c.addNode(installed...)
	processes := []cli{g.cli(), c.storeCLI(), n.cli(n.args...)}

	saveText(t, handler, stampHandler("v2"))
	for _, process := range processes {
		out := process.mustFail("reload")
		expectAllWords(t, out, handler, "only after a restart", "plugin push")
		if strings.Count(out, handler) != 1 {
			t.Errorf("the file is named more than once:\n%s", out)
		}
	}

	saveText(t, handler, stampHandler("v1"))
	for _, process := range processes {
		process.must("reload")
	}

	if err := os.Remove(handler); err != nil {
		t.Fatal(err)
	}
	g.expect("reload", 1, handler)
}
