package e2e

import (
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit/postgrestest"
)

const stampSchema = `local typedefs = require "kong.db.schema.typedefs"
return {name = "stamp", fields = {
  {protocols = typedefs.protocols_http},
  {config = {type = "record", fields = {
    {text = {type = "string", default = "plain", referenceable = true}},
    %s
  }}},
}}`

// stampHandler returns a handler that sends its version and its config's text to the upstream.
func stampHandler(version string) string {
	return `local cjson = require "cjson.safe"
local Stamp = {PRIORITY = 800, VERSION = "1"}
function Stamp:access(conf)
  kong.service.request.set_header("X-Stamp", "` + version + ` " .. conf.text)
end
return Stamp`
}

func stampPlugin(version, moreFields string) object {
	return object{"name": "stamp", "schema": fmt.Sprintf(stampSchema, moreFields), "handler": stampHandler(version)}
}

func expectStamp(t *testing.T, n *node, want string) {
	t.Helper()
	if got := strings.Join(n.must("GET", "/api", nil, 200).echoed(t).Headers["X-Stamp"], ","); got != want {
		t.Errorf("the upstream got X-Stamp %q, want %q", got, want)
	}
}

// newStampCluster has the route /api with a config of the plugin stamp, in version v1.
func newStampCluster(t *testing.T, nodes int, settings ...string) *cluster {
	t.Helper()
	c := newCluster(t, nodes, settings...)
	c.addService("api", newEcho(t, "api").URL, "/api")
	c.must("POST", "/custom-plugins", stampPlugin("v1", ""), 201)
	c.must("POST", "/routes/api/plugins", form("name", "stamp", "instance_name", "mine", "config.text", "7"), 201, waitForAll)
	return c
}

func TestUploadedPlugin(t *testing.T) {
	t.Parallel()
	c := newStampCluster(t, 1)
	n := c.nodes[0]
	expectStamp(t, n, "v1 7")
	expectAllWords(t, string(c.get("/plugins/enabled").body), `"stamp"`)
	expectAllWords(t, string(c.get("/schemas/plugins/stamp").body), `"text"`)

	traffic := n.startTraffic(t, "/api", "api")
	for i := 2; i <= 20; i++ {
		c.must("PATCH", "/custom-plugins/stamp", object{"handler": stampHandler(fmt.Sprint("v", i))}, 200, waitForAll)
	}
	traffic.stopAndCheck()
	expectStamp(t, n, "v20 7")

	c.cli().must("rollback", "--yes")
	n.awaitResponse("/api", 200, "v19 7")

	// A node starts with it from its disk cache, and a control plane from its store.
	c.control.stop()
	n.stop()
	n.start()
	n.awaitReady()
	expectStamp(t, n, "v19 7")
	c.startUntilReady()
	c.must("PATCH", "/plugins/mine", object{"config": object{"text": "later"}}, 200)
	n.awaitResponse("/api", 200, "v19 later")

	c.expectBadRequest("DELETE", "/custom-plugins/stamp", nil, "stamp is still referenced by plugins")
	c.expectBadRequest("PATCH", "/custom-plugins/stamp", object{"name": "other"}, "stamp is still referenced by plugins")
	c.must("DELETE", "/plugins/mine", nil, 204)
	c.must("DELETE", "/custom-plugins/stamp", nil, 204, waitForAll)
	c.expectBadRequest("POST", "/plugins", object{"name": "stamp"}, "not enabled")
	expectStamp(t, n, "")
}

func TestUploadedPluginIsRefused(t *testing.T) {
	t.Parallel()
	c := newStampCluster(t, 0)
	c.must("POST", "/cloned-plugins", object{"name": "second-acl", "ref": "acl"}, 201)

	for want, fields := range map[string]object{
		"handler.lua:2:":               {"handler": "local a = 1\nreturn {"},
		"instruction limit":            {"handler": "while true do end"},
		"bundled or installed plugin":  {"name": "key-auth"},
		"a custom and a cloned plugin": {"name": "second-acl"},
		"only letters":                 {"name": "a.b"},
		"SLUICE_ROLE":                  {"role": "optional"},
	} {
		body := stampPlugin("v1", "")
		body["name"] = "other"
		maps.Copy(body, fields)
		c.expectBadRequest("POST", "/custom-plugins", body, want)
	}

	c.must("POST", "/custom-plugins", object{"name": "late", "schema": "return {fields = {}}", "handler": "return {PRIORITY = 1}"}, 201)
	c.must("POST", "/plugins", object{"name": "cors", "ordering": object{"after": object{"access": []string{"late"}}}}, 201)
	c.expectBadRequest("DELETE", "/custom-plugins/late", nil, "remove it from the ordering")
}

func TestUploadedSchemaMustFitConfigs(t *testing.T) {
	t.Parallel()
	c := newStampCluster(t, 1)
	edit := func(moreFields string) object { return object{"schema": fmt.Sprintf(stampSchema, moreFields)} }

	// A field with a default comes and goes without an edit of the configs, unless one has set it.
	c.must("PATCH", "/custom-plugins/stamp", edit(`{size = {type = "integer", default = 3}}`), 200)
	awaitEqual(t, "the new field", 3.0, func() any { return c.get("/plugins/mine").field("config", "size") })
	c.must("PATCH", "/custom-plugins/stamp", edit(""), 200)
	c.must("PATCH", "/custom-plugins/stamp", edit(`{size = {type = "integer", default = 3}}`), 200)
	c.must("PATCH", "/plugins/mine", object{"config": object{"size": 4}}, 200)
	c.expectBadRequest("PATCH", "/custom-plugins/stamp", edit(""), "plugin mine would be invalid")

	// Only the end of a revision counts.
	required := edit(`{owner = {type = "string", required = true}}, {size = {type = "integer"}}`)
	c.expectBadRequest("PATCH", "/custom-plugins/stamp", required, "required field missing")
	c.must("POST", "/batch", object{"operations": []object{
		operation("PATCH", "/custom-plugins/stamp", required),
		operation("PATCH", "/plugins/mine", object{"config": object{"owner": "me", "text": "both"}}),
	}}, 200, waitForAll)
	expectStamp(t, c.nodes[0], "v1 both")
}

// A file or a rollback can edit a schema without having the plugin's configs.
func TestUploadedSchemaEditKeepsOtherConfigs(t *testing.T) {
	t.Parallel()
	c := newStampCluster(t, 1)
	merging := func(plugin object) object {
		return object{"_format_version": "3.0", "custom_plugins": []object{plugin}}
	}

	guard := stampPlugin("v2", `{enforce = {type = "boolean", required = true, default = true}}`)
	guard["handler"] = `return {PRIORITY = 1, access = function(_, conf) if conf.enforce then kong.response.exit(403) end end}`
	c.must("POST", "/config?merge=1", merging(guard), 200, waitForAll)
	c.nodes[0].must("GET", "/api", nil, 403)

	c.must("POST", "/consumers", object{"username": "alice"}, 201)
	c.must("POST", "/consumers/alice/plugins", object{"name": "stamp", "config": object{"text": "{vault://env/text}"}, "enabled": false}, 201)
	c.cli().must("rollback", "--yes", "--skip-consumers")
	expectStamp(t, c.nodes[0], "v1 7")

	for want, plugin := range map[string]object{
		"would be invalid":            stampPlugin("v3", `{owner = {type = "string", required = true}}`),
		"no longer referenceable":     {"name": "stamp", "handler": stampHandler("v3"), "schema": strings.Replace(fmt.Sprintf(stampSchema, ""), "true", "false", 1)},
		"bundled or installed plugin": {"name": "cors", "handler": stampHandler("v3"), "schema": fmt.Sprintf(stampSchema, "")},
	} {
		c.expectBadRequest("POST", "/config?merge=1", merging(plugin), want)
	}
}

// definingFile defines two plugins after their use. Its text is a number to YAML.
func definingFile(upstream string) string {
	return fmt.Sprintf(`_format_version: "3.0"
services:
- name: api
  url: %s
  routes: [{name: api, paths: [/api], plugins: [{name: stamp, config: {text: 1.10}}, {name: second-limit, config: {minute: 100}}]}]
cloned_plugins: [{name: second-limit, ref: rate-limiting}]
custom_plugins: [{name: stamp, schema: %q, handler: %q}]
`, upstream, fmt.Sprintf(stampSchema, ""), stampHandler("file"))
}

func TestOneFileDefinesAndUsesPlugins(t *testing.T) {
	t.Parallel()
	onEitherStore(t, func(t *testing.T, settings []string) {
		c := newCluster(t, 1, settings...)
		dir := t.TempDir()
		file := saveText(t, filepath.Join(dir, "kong.yaml"), definingFile(newEcho(t, "api").URL))

		diff, _ := c.cli().run("diff", file)
		expectAllWords(t, diff, "create custom_plugin stamp", "create cloned_plugin second-limit")
		c.must("GET", "/schemas/plugins/stamp", nil, 404)

		c.cli().must("apply", "--yes", file)
		c.nodes[0].awaitResponse("/api", 200, "file 1.10")

		dump := saveText(t, filepath.Join(dir, "dump.yaml"), c.cli().must("dump"))
		for _, again := range []string{file, dump} {
			expectAllWords(t, c.cli().must("diff", again), "No changes")
		}

		// One revision deletes the definitions with their configs, and one brings them back.
		c.applyText(`{"_format_version": "3.0", "services": [{"name": "other", "host": "127.0.0.1"}]}`)
		c.nodes[0].awaitStatus("/api", 404)
		c.cli().must("rollback", "--yes")
		c.nodes[0].awaitResponse("/api", 200, "file 1.10")

		withoutDefinition, _, _ := strings.Cut(definingFile("http://127.0.0.1"), "custom_plugins:")
		expectAllWords(t, c.cli().mustFail("apply", "--yes", saveText(t, file, withoutDefinition)), "stamp is still referenced by plugins")
	})
}

func TestNodeThatCannotLoadUploadedPlugin(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n := c.addNode("--custom_plugin_streaming_enabled", "off")
	c.addService("api", newEcho(t, "api").URL, "/api")
	c.must("POST", "/custom-plugins", stampPlugin("v1", ""), 201)

	// The route was served without it, and the handler declares no role.
	c.must("POST", "/routes/api/plugins", object{"name": "stamp"}, 201)
	n.awaitStatus("/api", 503)
	c.awaitOneHeldBack(n, "stamp", "blocking", "custom_plugin_streaming_enabled")

	optional := strings.Replace(stampHandler("v2"), "PRIORITY", `SLUICE_ROLE = "optional", PRIORITY`, 1)
	if role := c.must("PATCH", "/custom-plugins/stamp", object{"handler": optional}, 200).text("role"); role != "optional" {
		t.Errorf("the stored role is %q, want optional", role)
	}
	n.awaitStatus("/api", 200)

	c.must("PATCH", "/custom-plugins/stamp", object{"handler": stampHandler("v3")}, 200)
	n.awaitStatus("/api", 503)
}

func TestUploadedPluginInRollout(t *testing.T) {
	t.Parallel()
	c := newStampCluster(t, 0)
	staged := c.addNode("--cluster_dp_labels", "ring:first")
	stable := c.addNode()
	firstRing := object{"labels": object{"ring": "first"}}

	r := c.startRollout("PATCH", "/custom-plugins/stamp", object{"handler": stampHandler("v2")}, firstRing)
	staged.awaitResponse("/api", 200, "v2 7")
	expectStamp(t, stable, "v1 7")
	c.must("PATCH", "/plugins/mine", object{"tags": []string{"beside"}}, 200)
	c.must("POST", r+"/abort", nil, 200, waitForAll)
	staged.awaitResponse("/api", 200, "v1 7")

	// A staged config keeps its definition.
	c.must("POST", "/cloned-plugins", object{"name": "second-limit", "ref": "rate-limiting"}, 201)
	r = c.startRollout("POST", "/routes/api/plugins", object{"name": "second-limit", "config": object{"minute": 500}}, firstRing)
	c.must("DELETE", "/cloned-plugins/second-limit", nil, 409)
	c.must("PATCH", "/cloned-plugins/second-limit", object{"ref": "acl"}, 409)
	c.must("PATCH", "/cloned-plugins/second-limit", object{"priority": 5}, 200)
	c.must("POST", r+"/abort", nil, 200, waitForAll)

	// A staged definition keeps out the configs and the names that only fit without it.
	r = c.startRollout("PATCH", "/cloned-plugins/second-limit", object{"ref": "response-transformer"}, firstRing)
	c.must("POST", "/routes/api/plugins", object{"name": "second-limit", "config": object{"minute": 1}}, 409)
	c.must("POST", r+"/abort", nil, 200, waitForAll)
	r = c.startRollout("POST", "/cloned-plugins", object{"name": "staged", "ref": "acl"}, firstRing)
	c.must("POST", "/custom-plugins", object{"name": "staged", "schema": "return {fields = {}}", "handler": "return {PRIORITY = 1}"}, 409)
	c.must("POST", r+"/abort", nil, 200, waitForAll)

	// One rollout defines a plugin and uses it.
	r = "/rollouts/" + c.must("POST", "/rollouts", object{"stages": []object{firstRing}, "operations": []object{
		operation("POST", "/cloned-plugins", object{"name": "second-key", "ref": "key-auth"}),
		operation("POST", "/routes/api/plugins", object{"name": "second-key"}),
	}}, 201, waitForAll).text("id")
	staged.awaitStatus("/api", 401)
	expectStamp(t, stable, "v1 7")
	c.must("POST", r+"/promote", nil, 200)
	stable.awaitStatus("/api", 401)
}

func TestOnlyOperatorsDefinePlugins(t *testing.T) {
	t.Parallel()
	c := newEnforcingCluster(t)
	root := headers{"Kong-Admin-Token", "root"}
	c.must("POST", "/workspaces", object{"name": "team"}, 201, root)
	c.must("POST", "/custom-plugins", stampPlugin("v1", ""), 201, root)
	c.must("POST", "/cloned-plugins", object{"name": "second-function", "ref": "pre-function"}, 201, root)
	token := c.must("POST", "/admin-tokens", object{"name": "team", "role": "editor", "workspace": "team"}, 201, root).text("token")
	tenant := headers{"Kong-Admin-Token", token}

	c.must("POST", "/team/plugins", object{"name": "stamp", "config": object{"text": "theirs"}}, 201, tenant)
	c.must("POST", "/team/cloned-plugins", object{"name": "mine", "ref": "acl"}, 403, tenant)
	c.must("PATCH", "/team/custom-plugins/stamp", object{"handler": stampHandler("v2")}, 403, tenant)
	for _, definition := range []object{{"custom_plugins": []object{stampPlugin("v2", "")}}, {"cloned_plugins": []object{{"name": "mine", "ref": "acl"}}}} {
		definition["_format_version"] = "3.0"
		if r := c.try("POST", "/team/config/sync", definition, tenant); r.status < 400 || r.status == 404 {
			t.Errorf("a tenant's file with %v gets %d, want a refusal: %s", definition, r.status, r.body)
		}
	}

	// A clone has the limits of its original.
	for _, name := range []string{"pre-function", "second-function"} {
		c.must("POST", "/team/plugins", object{"name": name, "config": object{"access": []string{"return"}}}, 403, tenant)
	}
	c.must("DELETE", "/custom-plugins/stamp", nil, 400, root)
}

func TestUploadedPluginWithLastRelease(t *testing.T) {
	c := newStampCluster(t, 0)
	c.addService("other", newEcho(t, "other").URL, "/other")
	old := c.newNode()
	old.dir = releaseBinaries(t)
	old.start()

	old.awaitStatus("/other", 200)
	old.awaitStatus("/api", 503)
	c.awaitStatusText("custom_plugins")

	c.must("POST", "/routes/other/plugins", object{"name": "stamp"}, 409)
	c.must("POST", "/cloned-plugins", object{"name": "second-acl", "ref": "acl"}, 409)
	c.must("POST", "/routes/other/plugins", object{"name": "stamp"}, 201, headers{"X-Sluice-Allow-Unsupported", "true"})
	old.awaitStatus("/other", 503)
}

func TestUploadedPluginOnOtherControlPlane(t *testing.T) {
	t.Parallel()
	url := []string{"--store_url", postgrestest.New(t).URL()}
	first := newCluster(t, 0, url...)
	second := newCluster(t, 0, url...)

	for i := range 20 {
		name := fmt.Sprint("limit-", i)
		first.must("POST", "/cloned-plugins", object{"name": name, "ref": "rate-limiting"}, 201)
		second.must("GET", "/schemas/plugins/"+name, nil, 200)
		second.must("POST", "/plugins", form("name", name, "config.minute", "5"), 201)
		first.must("DELETE", "/cloned-plugins/"+name, nil, 400)
	}
}
