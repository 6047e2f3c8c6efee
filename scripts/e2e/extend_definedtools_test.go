package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func TestDeckManagesDefinitions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	d := newDeck(t, c.base)
	d.config.IncludePluginDefinitions = true
	file := strings.Replace(definingFile(newEcho(t, "api").URL), "1.10", "deck", 1) + "_info: {include_plugin_definitions: true}\n"
	file = strings.Replace(file, "PRIORITY = 800", "SLUICE_ROLE = 'optional', PRIORITY = 800", 1)
	expectSync := func(what, content string, want syncCounts) {
		t.Helper()
		if got := d.sync(content); got != want {
			t.Errorf("sync of %s = %+v, want %+v:\n%s", what, got, want, content)
		}
	}

	expectSync("the file", file, syncCounts{Created: 6})
	c.nodes[0].awaitResponse("/api", 200, "file deck")
	expectSync("the same file", file, syncCounts{})
	expectSync("an edited handler", strings.Replace(file, `\"file `, `\"edited `, 1), syncCounts{Updated: 1})
	c.nodes[0].awaitResponse("/api", 200, "edited deck")

	ofDeck := d.dump()
	expectSync("decK's dump", ofDeck, syncCounts{})
	c.cli().must("diff", "--exit-code", saveText(t, filepath.Join(t.TempDir(), "deck.yaml"), ofDeck))

	ofSluice := c.cli().must("dump") + "\n"
	expectAllWords(t, ofSluice, "include_plugin_definitions: true", "handler: |-\n      local cjson")
	expectSync("Sluice's dump", ofSluice, syncCounts{})

	expectSync("an empty file, as in a reset", `_format_version: "3.0"`, syncCounts{Deleted: 6})
	expectSync("Sluice's dump after the reset", ofSluice, syncCounts{Created: 6})
}

func TestMigrateCopiesDefinitions(t *testing.T) {
	t.Parallel()
	const id = "11111111-1111-4111-8111-111111111111"
	stamp, err := json.Marshal(stampPlugin("kong", ""))
	if err != nil {
		t.Fatal(err)
	}

	// Kong has definitions only outside of workspaces.
	from := fakeKong(t, `{}`, map[string]string{
		"/custom-plugins": string(stamp),
		"/cloned-plugins": `{"name":"second-limit","ref":"rate-limiting","priority":null},{"name":"flow","ref":"datakit"}`,
		"/team/services":  fmt.Sprintf(`{"id":%q,"url":%q}`, id, newEcho(t, "api").URL),
		"/team/routes":    fmt.Sprintf(`{"paths":["/api"],"service":{"id":%q}}`, id),
		"/team/plugins":   `{"name":"stamp"},{"name":"second-limit","config":{"minute":1}},{"name":"flow"}`,
	}) + " --workspace team"
	g := newGateway(t)

	g.expect("migrate"+from, 3, "'datakit' cannot be cloned")
	report := g.expect("migrate --skip-plugins flow"+from, 0, "cloned_plugins 1, custom_plugins 1", `"flow": 2 left out`)
	if strings.Contains(report, "not copied") {
		t.Errorf("the report names something as not copied:\n%s", report)
	}
	expectAllWords(t, string(g.startAndWait().proxy.get("/api").body), "kong plain")
	g.expect("migrate --skip-plugins flow"+from, 0, "Migrated")
}

func TestMigrateChecksClonesAsTheirOriginals(t *testing.T) {
	t.Parallel()
	file := saveText(t, filepath.Join(t.TempDir(), "kong.yaml"), `_format_version: "3.0"
cloned_plugins: [{name: second-function, ref: pre-function}, {name: second-log, ref: http-log}]
plugins:
- {name: second-function, config: {access: ["require 'absent'"]}}
- {name: second-log, config: {http_endpoint: "https://logs.test"}}
`)
	newGateway(t).expect("migrate --dry-run --from "+file, 3, `plugin "second-function": module 'absent' cannot run`, "plugins[second-log]: config.ssl_verify")
}

// limitedFile is definingFile with a limit of one request.
func limitedFile(upstream string) string {
	return strings.Replace(definingFile(upstream), "minute: 100", "day: 1", 1)
}

func TestOfflineCommandsKnowDefinitions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	text := limitedFile("http://api.test")
	file := saveText(t, filepath.Join(dir, "kong.yaml"), text)
	cases := saveText(t, filepath.Join(dir, "cases.yaml"), `tests:
- name: both plugins run
  request: {path: /api}
  expect: {status: 200, headers: {X-RateLimit-Limit-Day: "1"}, upstream: {headers: {X-Stamp: file 1.10}}}
`)
	commands := []string{"config parse ", "check --database off --declarative_config ", "test --cases " + cases + " ", "migrate --dry-run --from "}
	g := newGateway(t)
	for _, command := range commands {
		if out := g.expect(command+file, 0); strings.Contains(strings.ToLower(out), "warn") {
			t.Errorf("%s warns:\n%s", command, out)
		}
	}

	saveText(t, file, strings.Replace(text, "return Stamp", "return }", 1))
	for _, command := range commands {
		expectAllWords(t, g.cli().mustFail(strings.Fields(command+file)...), "handler.lua:6:")
	}
}

func TestWatchedFileDefinesPlugins(t *testing.T) {
	t.Parallel()
	text := definingFile(newEcho(t, "api").URL)
	file := saveText(t, filepath.Join(t.TempDir(), "kong.yaml"), text)
	g := startWatching(t, file)
	hasStamp := func(stamp string) func() any {
		return func() any { return strings.Contains(string(g.proxy.try("GET", "/api", nil).body), stamp) }
	}
	awaitEqual(t, "the first handler runs", true, hasStamp("file 1.10"))

	saveText(t, file, strings.Replace(text, "return Stamp", "return }", 1))
	g.awaitOutput("handler.lua:6:")
	awaitEqual(t, "the first handler still runs", true, hasStamp("file 1.10"))

	saveText(t, file, strings.NewReplacer(`\"file `, `\"edited `, "minute: 100", "day: 100000").Replace(text))
	awaitEqual(t, "the edited handler runs", true, hasStamp("edited 1.10"))

	folder := filepath.Join(t.TempDir(), "stamp")
	saveStampFolder(t, folder)
	g.expect("plugin push "+folder, 1, "--print")

	saveText(t, file, watchedDocument("/plain"))
	g.await("/plain", 200)
	g.admin.must("GET", "/schemas/plugins/stamp", nil, 404)
}

func TestBackupHasDefinitions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	backup := filepath.Join(dir, "backup.db")
	g := newGateway(t)
	g.expect("config db_import "+saveText(t, filepath.Join(dir, "kong.yaml"), limitedFile(newEcho(t, "api").URL)), 0)
	g.expect("verify", 0)
	g.startAndWait().expect("backup "+backup, 0)
	g.expect("verify "+backup, 0)

	restored := newGateway(t)
	restored.expect("restore "+backup, 0)
	expectAllWords(t, string(restored.startAndWait().proxy.get("/api").body), "file 1.10")
	restored.await("/api", 429)
}

func TestGetShowsDefinitions(t *testing.T) {
	t.Parallel()
	c := newStampCluster(t, 0)
	c.must("POST", "/cloned-plugins", object{"name": "second-acl", "ref": "acl", "priority": 7}, 201)
	words := func(args ...string) string { return strings.Join(strings.Fields(c.cli().must(args...)), " ") }

	expectAllWords(t, words("get", "custom-plugins"), "NAME ROLE ID stamp policy")
	expectAllWords(t, words("get", "cloned-plugins"), "NAME REF PRIORITY ID second-acl acl 7")
	expectAllWords(t, c.cli().must("get", "custom-plugins", "stamp"), "  function Stamp:access(conf)\n")
}

func TestFileCreatesWorkspaceAndDefinitions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.applyText(definingFile(newEcho(t, "api").URL) + "_workspace: team\n")
	c.nodes[0].awaitResponse("/api", 200, "file 1.10")
}
