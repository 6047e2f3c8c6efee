package problems

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/luaplugin"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// LuaModule is the check for a require that fails.
const LuaModule = "lua_module"

const (
	luaModule      check = LuaModule
	luaUnsupported check = "lua_unsupported"

	sandboxRequires = "untrusted_lua_sandbox_requires"
	// maxLoadableModules bounds the cache of luaModules.
	maxLoadableModules = 1000
	// maxLuaFindings bounds the findings of one plugin, and so the modules that are looked up for it.
	maxLuaFindings = 20
)

// moduleName matches the arguments of require that a message may quote. The rest of the code can be secret.
var moduleName = regexp.MustCompile(`^[\w./-]{1,100}$`)

// LuaChunk is a piece of Lua in a plugin's config.
type LuaChunk struct{ Field, Code string }

// LuaChunks returns the code in a plugin entity, which need not be valid.
func LuaChunks(plugins *pluginset.Set, plugin schema.Object) (chunks []LuaChunk) {
	config, _ := plugin["config"].(schema.Object)
	custom, _ := config["custom_fields_by_lua"].(schema.Object)
	for _, name := range slices.Sorted(maps.Keys(custom)) {
		code, _ := custom[name].(string)
		chunks = append(chunks, LuaChunk{"config.custom_fields_by_lua." + name, code})
	}
	lists := plugins.Declared(text(plugin, "name")).LuaFields
	if slices.Contains(lists, "*") {
		lists = slices.Sorted(maps.Keys(config))
	}
	for _, path := range lists {
		for i, code := range texts(schema.Get(config, path)) {
			chunks = append(chunks, LuaChunk{fmt.Sprintf("config.%s.%d", path, i+1), code})
		}
	}
	return chunks
}

// inspectLua reports the calls in a plugin's code that fail when a request reaches them. It runs no code.
func (c *Checker) inspectLua(s *summary, plugin schema.Object) {
	if c.o.Settings == nil {
		return
	}

	limit := len(s.findings) + maxLuaFindings
	for _, chunk := range LuaChunks(c.o.Plugins, plugin) {
		required, _ := lua.SourceDependencies(chunk.Field, chunk.Code) // validation reports syntax errors
		for _, d := range required {
			if len(s.findings) == limit {
				return
			}
			if failure := c.modules.failureOf(c.o.Settings, d.Module); failure != "" {
				s.report(luaModule, "line %d of %s fails, because it requires %s", d.Line, chunk.Field, failure)
			}
		}

		calls, _ := lua.SourceUnsupportedCalls(chunk.Field, chunk.Code)
		for _, call := range calls[:min(len(calls), limit-len(s.findings))] {
			if call.Name == lua.Connector { // it is also listed where the code only tests for it
				s.report(luaUnsupported, "line %d of %s gets nil, because %s is not supported by Sluice", call.Line, chunk.Field, call.Name)
				continue
			}
			s.report(luaUnsupported, "line %d of %s fails, because %s is not supported by Sluice", call.Line, chunk.Field, call.Name)
		}
	}
}

// luaModules remembers the modules that can be loaded. The others may be installed at any time.
type luaModules struct {
	mu       sync.Mutex
	loadable []string
}

// failureOf names a module and the reason why a config's code cannot require it, or returns "".
func (m *luaModules) failureOf(s *settings.Settings, module string) string {
	switch {
	case !moduleName.MatchString(module):
		return "an invalid module name"
	case !m.canLoad(s, module):
		return module + ", which is not installed or cannot run in Sluice"
	case s.String("untrusted_lua") != "on" && !slices.Contains(s.List(sandboxRequires), module):
		return module + ", which the sandbox does not allow"
	}
	return ""
}

func (m *luaModules) canLoad(s *settings.Settings, module string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.Contains(m.loadable, module) {
		return true
	}
	if slices.ContainsFunc(luaplugin.InspectModules(s, module), func(p luaplugin.Problem) bool { return p.Fatal }) {
		return false
	}
	if len(m.loadable) < maxLoadableModules {
		m.loadable = append(m.loadable, strings.Clone(module))
	}
	return true
}
