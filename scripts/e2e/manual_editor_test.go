package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestEditorCompletesFiles opens the manual's first file in yaml-language-server, with the schema of the bundled
// plugins and a Lua plugin. The cases are in testdata/editor.
func TestEditorCompletesFiles(t *testing.T) {
	t.Parallel()
	dir := npmProject(t, "editor")

	sluice := binaryCLI(t, "sluice", "KONG_PLUGINS=bundled,gate", "KONG_LUA_PACKAGE_PATH=testdata/lua/?.lua")
	saveText(t, filepath.Join(dir, ".gateway.schema.json"), sluice.must("config", "schema"))

	_, rest, _ := strings.Cut(readDoc(t, "../../docs/start/concepts.md"), "```yaml\n")
	first, _, _ := strings.Cut(rest, "```")
	saveText(t, filepath.Join(dir, "gateway.yaml"), first)

	if out, err := runTool(dir, nil, "node", "--test", "--test-timeout=300000", "editor.test.js"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
