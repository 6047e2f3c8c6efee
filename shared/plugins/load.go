package plugins

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/runtimes/luaplugin"
)

// Load is like Enabled, but also loads the installed Lua plugins. It fails if one of them, or an entry
// of untrusted_lua_sandbox_requires, cannot run.
func Load(ctx context.Context, compiled *Registry, s *settings.Settings, log hclog.Logger) (*Registry, error) {
	return load(ctx, compiled, s, s.PluginServers(), log)
}

func load(ctx context.Context, compiled *Registry, s *settings.Settings, servers []settings.PluginServer, log hclog.Logger) (*Registry, error) {
	o, err := luaplugin.Options(s)
	if err != nil {
		return nil, err
	}
	o.Logger = log.Named("plugin.lua")

	var installed []string
	names := s.List("plugins")
	for _, name := range names {
		wanted := names[0] != "off" && yields(compiled.ByName(name)) && !slices.Contains(installed, name)
		if wanted && luaplugin.Installed(o, name) {
			installed = append(installed, name)
		}
	}
	custom, err := luaplugin.Load(o, installed)
	if err != nil {
		return nil, err
	}

	enabled, err := enable(ctx, compiled, names, custom, servers, log)
	if err != nil {
		return nil, err
	}
	for _, p := range enabled.Ordered() {
		if files := luaplugin.Files(o, p.Name); len(files) > 0 {
			warnOfShadowed(log, p, strings.Join(files, " "))
		}
	}

	enabled = enabled.applyPasswordHash(s, custom, log)
	if err := enabled.shareEntities(custom, log); err != nil {
		return nil, err
	}
	r, err := enabled.withPlugins(custom)
	if err != nil {
		return nil, err
	}
	r.guardCustomPlugins(log)

	slices.SortFunc(custom, ByPriority)
	for _, p := range custom {
		o.Plugins = append(o.Plugins, p.Name)
	}
	o.Schema = r.Schema
	r.lua = o
	r.refusesUploads = !s.Bool("custom_plugin_streaming_enabled")
	return r, nil
}

// withPlugins returns a copy of r with the custom plugins added. Conflicts that make NewRegistry or
// NewKinds panic are returned as errors, because they come from installed files and are not programming
// errors.
func (r *Registry) withPlugins(custom []*pdk.Plugin) (out *Registry, err error) {
	defer func() {
		if conflict := recover(); conflict != nil {
			err = fmt.Errorf("load Lua plugins: %v", conflict)
			out = nil
		}
	}()

	out = NewRegistry(slices.Concat(r.Ordered(), custom))
	out.missing = r.missing
	for _, p := range custom {
		for _, def := range p.Entities {
			kinds := entity.NewKinds(entity.Options{Plugins: out.Schema, PartialSlots: out.PartialSlots(), Extra: out.Entities()})
			for _, f := range def.Schema.Fields {
				if f.Reference != "" && kinds.ByKind(f.Reference) == nil {
					return nil, fmt.Errorf("load plugin %q: daos.lua: %s.%s refers to the unknown entity %q", p.Name, def.Kind(), f.Name, f.Reference)
				}
			}
		}
	}

	return out, nil
}

// LuaOptions returns the options for the VM pool that runs the Lua plugins. It is meaningful only for a
// registry returned by Load.
func (r *Registry) LuaOptions() kit.Options { return r.lua }

// CheckFilesUnchanged returns an error if the process runs Lua code from files that were edited since. Kong loads
// the new code on a reload and Sluice does not, so the user must be told. r must come from Load.
func (r *Registry) CheckFilesUnchanged() error {
	files := r.lua.Loader.ChangedFiles()
	if len(files) == 0 {
		return nil
	}
	return fmt.Errorf(`changed Lua files take effect only after a restart: %s; to edit a plugin without restarts, upload it with "sluice plugin push"`,
		strings.Join(files, ", "))
}

// ExplainMissing improves the unknown-plugin error. It suggests a name if one was mistyped, and does not
// tell users to add a name that the plugins setting already lists. Call it before kinds is in use.
func (r *Registry) ExplainMissing(kinds *entity.Kinds) {
	kinds.ByKind("plugins").Schema.SubschemaErrors = lackingErrors()
	kinds.ByKind("plugins").Schema.SubschemaHint = func(name string) string {
		if d := r.Defined().Get(name); d != nil {
			_, err := d.Plugin()
			return fmt.Sprintf("; its entity of %s does not load: %v", d.Kind, err)
		}
		if near := intendedName(name, r.Names()); near != "" {
			return "; did you mean '" + near + "'?"
		}
		return ""
	}
	if len(r.missing) > 0 {
		kinds.ByKind("plugins").Schema.SubschemaError =
			"plugin '%s' not enabled or not installed; listed in 'plugins' but not found in 'lua_package_path' or at a plugin server: " +
				strings.ReplaceAll(strings.Join(r.missing, ", "), "%", "%%")
	}
}
