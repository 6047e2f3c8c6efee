package ops

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// printPlugin runs "plugin push --print" on a folder named mine with the given files.
func printPlugin(t *testing.T, files map[string]string) (string, error) {
	t.Helper()
	folder := filepath.Join(t.TempDir(), "mine")
	for name, text := range files {
		path := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	var out strings.Builder
	err := PluginPush{Folder: folder + "/.", Out: &out}.Print()
	return out.String(), err
}

func TestPluginFolders(t *testing.T) {
	t.Parallel()
	const code = "-- é\nreturn {}\n"
	const want = `_format_version: "3.0"
_info:
  include_plugin_definitions: true
custom_plugins:
  - handler: |
      -- é
      return {}
    name: mine
    schema: |
      -- é
      return {}
`
	for name, files := range map[string]map[string]string{
		"plain":   {"handler.lua": code, "schema.lua": code},
		"rock":    {"kong/plugins/mine/handler.lua": code, "kong/plugins/mine/schema.lua": code, "kong/plugins/README": "", "build.lua": ""},
		"Windows": {"handler.lua": "\ufeff" + code, "schema.lua": strings.ReplaceAll(code, "\n", "\r\n")},
		"ignored": {"handler.lua": code, "schema.lua": code, "spec/a.lua": "", ".#handler.lua": "", ".git/a.lua": "", "handler.lua~": ""},
	} {
		if got, err := printPlugin(t, files); got != want {
			t.Errorf("%s: got %v and\n%s", name, err, got)
		}
	}
}

func TestRefusedPluginFolders(t *testing.T) {
	t.Parallel()
	for want, files := range map[string]map[string]string{
		"expected a plugin's folder":   {},
		"has no handler.lua":           {"schema.lua": ""},
		"schema.lua: no such file":     {"handler.lua": ""},
		"several plugins":              {"kong/plugins/a/handler.lua": "", "kong/plugins/b/handler.lua": ""},
		"mine/daos.lua":                {"handler.lua": "", "schema.lua": "", "daos.lua": ""},
		"mine/policies/init.lua":       {"handler.lua": "", "schema.lua": "", "policies/init.lua": ""},
		"mine/schema.lua:2:":           {"handler.lua": "", "schema.lua": "\r\nreturn }"},
		"handler.lua:2: invalid UTF-8": {"handler.lua": "\nreturn '\xe9'", "schema.lua": ""},
	} {
		if out, err := printPlugin(t, files); err == nil || !strings.Contains(err.Error(), want) || out != "" {
			t.Errorf("got the error %v and the output %q, want only an error with %q", err, out, want)
		}
	}
}
