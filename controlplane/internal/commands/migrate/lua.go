package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/problems"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/luaplugin"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const sandboxRequires = "untrusted_lua_sandbox_requires"

// luaUsage collects the custom plugins of a configuration and the modules that its functions require.
type luaUsage struct {
	plugins map[string]bool
	// modules maps each Lua module to the plugin or setting that requires it.
	modules map[string]string
}

func newLuaUsage(allowed string) *luaUsage {
	u := &luaUsage{plugins: map[string]bool{}, modules: map[string]string{}}
	for module := range strings.SplitSeq(allowed, ",") {
		module = strings.TrimSpace(module)
		if module != "" {
			u.modules[module] = sandboxRequires
		}
	}
	return u
}

// add notes what a plugin config needs. A plugin that the configuration defines needs no files.
func (u *luaUsage) add(plugins *pluginset.Set, o schema.Object) {
	if o["enabled"] == false {
		return // its code does not run
	}
	plugin := schema.GetString(o, "name")
	if !pluginset.IsReserved(plugin) && plugins.Defined().Get(plugin) == nil {
		u.plugins[plugin] = true
	}
	for _, chunk := range problems.LuaChunks(plugins, o) {
		required, _ := lua.SourceDependencies(plugin, chunk.Code) // validation reports syntax errors
		for _, d := range required {
			u.modules[d.Module] = fmt.Sprintf("plugin %q", plugin)
		}
	}
}

// check adds an error or warning to out for each Lua plugin or module that Sluice cannot run with any
// sandbox. Package problems reports the modules that the configured sandbox does not allow.
func (u *luaUsage) check(t *Target, out *result) error {
	s, err := t.Settings.With("untrusted_lua", "sandbox")
	if err != nil {
		return err
	}

	modules := slices.Concat(slices.Sorted(maps.Keys(u.modules)), s.List(sandboxRequires))
	if s, err = s.With(sandboxRequires, strings.Join(modules, ",")); err != nil {
		return err
	}

	for _, p := range luaplugin.Inspect(s, slices.Sorted(maps.Keys(u.plugins))) {
		line := p.Error()
		blocks := p.Fatal && p.Plugin != ""
		if user := u.modules[p.Module]; p.Plugin == "" && user != "" {
			line = strings.Replace(line, sandboxRequires, user, 1)
			blocks = user != sandboxRequires
		}

		if _, loaded := t.Kinds.ByKind("plugins").Schema.Subschema(p.Plugin); loaded && blocks {
			if p.File == "" {
				continue // compiled in, or run by a plugin server
			}
			line += "; another plugin of that name would run instead"
			blocks = false
		}

		if blocks {
			out.Errors = append(out.Errors, line)
		} else {
			out.Warnings = append(out.Warnings, line)
		}
	}

	return nil
}

// WithoutBrokenLua returns the settings without the Lua plugins and modules that would prevent a
// control plane from starting. The migration report can then list them together with all other
// problems.
func WithoutBrokenLua(s *settings.Settings) (out *settings.Settings, err error) {
	out = s
	names := slices.Clone(s.List("plugins"))
	for _, p := range luaplugin.Inspect(s, s.List("plugins")) {
		switch {
		case p.Fatal && p.Plugin == "":
			out, err = out.With(sandboxRequires, "")
		case p.Fatal && p.File != "":
			names = slices.DeleteFunc(names, func(name string) bool { return name == p.Plugin })
			out, err = out.With("plugins", cmp.Or(strings.Join(names, ","), "off"))
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}
