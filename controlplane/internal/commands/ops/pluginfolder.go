package ops

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// codeFields are the fields of custom_plugins that hold code. Each comes from the file FIELD.lua.
var codeFields = []string{"handler", "schema"}

// pluginFolder is the path of the folder that has a plugin's handler.lua.
type pluginFolder string

// findPluginFolder returns root if that has a handler, and otherwise the only plugin of the rock in root.
func findPluginFolder(root string) (pluginFolder, error) {
	if _, err := os.ReadDir(root); err != nil {
		return "", fmt.Errorf("expected a plugin's folder: %w", err)
	}
	if pluginFolder(root).hasHandler() {
		return pluginFolder(root), nil
	}

	var found []string
	rock := filepath.Join(root, "kong", "plugins")
	entries, _ := os.ReadDir(rock) // without it, nothing is found
	for _, entry := range entries {
		if path := filepath.Join(rock, entry.Name()); pluginFolder(path).hasHandler() {
			found = append(found, path)
		}
	}

	switch len(found) {
	case 0:
		return "", fmt.Errorf("%s has no handler.lua, and no kong/plugins/NAME/handler.lua", root)
	case 1:
		return pluginFolder(found[0]), nil
	}
	return "", fmt.Errorf("%s has several plugins; name one of these folders: %s", root, strings.Join(found, ", "))
}

func (f pluginFolder) file(field string) string { return filepath.Join(string(f), field+".lua") }

func (f pluginFolder) hasHandler() bool {
	_, err := os.Stat(f.file("handler"))
	return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
}

// luaFiles returns the Lua files in and below the folder, except hidden ones and the tests in spec.
func (f pluginFolder) luaFiles() (files []string, err error) {
	err = fs.WalkDir(os.DirFS(string(f)), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}

		isIgnored := strings.HasPrefix(entry.Name(), ".") || path == "spec"
		if isIgnored && entry.IsDir() {
			return fs.SkipDir
		}
		if !isIgnored && !entry.IsDir() && filepath.Ext(path) == ".lua" {
			files = append(files, filepath.Join(string(f), path))
		}
		return nil
	})
	return files, err
}

// entity returns the plugin as an entity of custom_plugins. An empty name means that of the folder.
func (f pluginFolder) entity(name string) (schema.Object, error) {
	if err := f.refuseOtherFiles(); err != nil {
		return nil, err
	}
	absolute, err := filepath.Abs(string(f))
	if err != nil {
		return nil, err
	}

	plugin := schema.Object{"name": cmp.Or(name, filepath.Base(absolute))}
	for _, field := range codeFields {
		if plugin[field], err = readCode(f.file(field)); err != nil {
			return nil, err
		}
	}
	return plugin, nil
}

// refuseOtherFiles fails if the plugin would lose a part, such as daos.lua.
func (f pluginFolder) refuseOtherFiles() error {
	files, err := f.luaFiles()
	if err != nil {
		return fmt.Errorf("%s: %w", f, err)
	}
	others := slices.DeleteFunc(files, func(file string) bool { return file == f.file("handler") || file == f.file("schema") })
	if len(others) == 0 {
		return nil
	}
	return fmt.Errorf("only handler.lua and schema.lua can be pushed, not %s; move the code into those two, or install the plugin as files",
		strings.Join(others, ", "))
}

// readCode reads a Lua file as the gateway reads an installed one, and checks its syntax.
func readCode(file string) (string, error) {
	source, err := lua.ReadSource(file)
	if err != nil {
		return "", err
	}

	// JSON would replace such bytes, and so change the strings that have them.
	for i, line := range strings.Split(source, "\n") {
		if !utf8.ValidString(line) {
			return "", fmt.Errorf("%s:%d: invalid UTF-8; save the file as UTF-8, or use an escape such as \\233", file, i+1)
		}
	}

	_, err = lua.SourceDependencies(file, source)
	return source, err
}
