// Package luaplugin turns Kong plugins in Lua, installed as files or uploaded with the configuration, into pdk.Plugin values: it
// finds them, reports the modules that cannot run, and reads schema.lua and daos.lua. Their phases
// run in shared/runtimes/lua/kit. It refuses plugins that need LuaJIT's FFI or C modules.
package luaplugin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
)

// Installed reports whether a plugin's handler.lua is on the path of o.
func Installed(o kit.Options, name string) bool { return hasFile(o, name, "handler") }

// Files returns the Lua files in the directories of a plugin on the path of o, even if it has no handler.lua.
func Files(o kit.Options, name string) (files []string) {
	for _, template := range o.Loader.Path {
		found, _ := filepath.Glob(strings.ReplaceAll(template, "?", "kong/plugins/"+name+"/*")) // a malformed pattern matches nothing
		files = append(files, found...)
	}
	slices.Sort(files)
	return slices.Compact(files)
}

func hasFile(o kit.Options, plugin, file string) bool {
	_, err := o.Loader.Find(kit.PluginModule(plugin, file))
	return err == nil
}

// Load reads the named Lua plugins. It runs the top level of their modules in a dedicated VM, which
// later also runs their validators. To serve requests with the plugins, create a pool with the same
// o.Loader and o.Modules.
func Load(o kit.Options, names []string) ([]*pdk.Plugin, error) {
	o.Machines = 1
	for _, name := range names {
		if original := aliasOriginalModules(o, name); original != "" && o.Logger != nil {
			o.Logger.Warn("a Lua plugin requires modules of a plugin that is not installed as Lua; it gets its own files of the same names",
				"plugin", name, "modules", kit.PluginModule(original, "*"))
		}
	}

	pool, err := kit.NewPool(o)
	if err != nil {
		return nil, err
	}

	kit.StopTimers(pool)
	var list []*pdk.Plugin
	for _, name := range names {
		p, err := (&pluginLoader{options: o, pool: pool, name: name}).load()
		if err != nil {
			return nil, cmp.Or(fatalErrors(inspectPlugins(o, names)), fmt.Errorf("load plugin %q: %w", name, err))
		}
		list = append(list, p)
	}

	problems := inspectPlugins(o, names) // must follow loading, to include modules that are required by a computed name
	for _, problem := range problems {
		if !problem.Fatal && o.Logger != nil {
			o.Logger.Warn("a part of a Lua plugin cannot run", "error", problem)
		}
	}
	return list, fatalErrors(problems)
}

// pluginLoader reads the modules of one plugin.
type pluginLoader struct {
	options kit.Options
	pool    *lua.Pool
	vm      *lua.VM
	name    string
}

func (s *pluginLoader) load() (_ *pdk.Plugin, err error) {
	var handler handlerModule
	var definition, daos any
	s.vm, err = kit.Inspect(s.pool, nil, s.name, func(l *glua.LState) {
		handler = readHandler(l, s.require(l, "handler"))

		convert := converter{s.run}
		definition = convert.fromLua(l, s.requireSchema(l), 0)
		if definitions := s.requireDAOs(l); definitions != glua.LNil {
			checkCustomDAOs(l, definitions)
			daos = convert.fromLua(l, definitions, 0)
		}
	})
	if err != nil {
		return nil, err
	}

	pluginSchema, err := readSchema(s.name, definition)
	if err != nil {
		return nil, fmt.Errorf("schema.lua: %w", err)
	}
	name := s.name
	p := handler.plugin(pluginSchema, s.source(), func(env pdk.Env, config json.RawMessage) (*kit.Handler, error) {
		return kit.NewHandler(env, name, config), nil
	})
	if p.Entities, err = readDAOs(daos); err != nil {
		return nil, fmt.Errorf("daos.lua: %w", err)
	}

	p.Metrics = func(node pdk.Node, b []byte) []byte { return kit.AppendMetrics(kit.PoolOf(node), name, b) }
	return p, nil
}

// source returns the text of all the plugin's files.
func (s *pluginLoader) source() string {
	var all []byte
	for _, file := range pluginFiles(s.options, s.name) {
		text, _ := os.ReadFile(file) // a file that cannot be read does not run either
		all = append(all, text...)
	}
	return string(all)
}

// run runs fn on the VM that loaded the plugin.
func (s *pluginLoader) run(fn func(l *glua.LState)) error {
	_, err := kit.Inspect(s.pool, s.vm, s.name, fn)
	return err
}

func (s *pluginLoader) require(l *glua.LState, file string) glua.LValue {
	return asTable(l, lua.Require(l, kit.PluginModule(s.name, file)), file)
}

// requireDAOs returns the table of daos.lua, or nil if the plugin has none.
func (s *pluginLoader) requireDAOs(l *glua.LState) glua.LValue {
	if !hasFile(s.options, s.name, "daos") {
		return glua.LNil
	}

	definitions := kit.RequireDAOs(l, s.name)
	if definitions != glua.LNil && definitions.Type() != glua.LTTable {
		l.Error(glua.LString("daos.lua must return a table"), 0)
	}
	return definitions
}

// requireSchema loads schema.lua, and converts it if it has the format of Kong 0.x.
func (s *pluginLoader) requireSchema(l *glua.LState) glua.LValue {
	convert := lua.Require(l, "sluice.legacyschema")
	definition := s.require(l, "schema")
	l.Push(convert)
	l.Push(definition)
	l.Call(1, 1)
	defer l.Pop(1)
	return l.Get(-1)
}
