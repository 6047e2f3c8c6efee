package oldcontroller

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

const (
	// luaFolder is where the chart has Lua modules, and pluginFolder where plugins are below it.
	luaFolder    = "/opt/sluice/lua"
	pluginFolder = "kong/plugins/"
)

// mountedLua is the Lua code that Kong gets from ConfigMaps and Secrets.
type mountedLua struct {
	// enabled lists the items of KONG_PLUGINS that are names.
	enabled []string
	mounts  []luaMount
}

type luaMount struct {
	mount
	// module is its path below a folder of Kong's package path.
	module string
	// files is nil if the object was not read.
	files map[string][]byte
}

// plugin returns the name of the plugin in whose folder the mount is, or "".
func (m luaMount) plugin() string {
	rest, found := strings.CutPrefix(m.module, pluginFolder)
	if !found {
		return ""
	}
	name, _, _ := strings.Cut(rest, "/")
	return name
}

// pluginName matches the keys of the chart's luaPlugins.
var pluginName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]*$`)

// readLua finds the enabled plugins and the mounts on Kong's package path. CarryLua decides what becomes of them.
func (in *Installation) readLua(r *Report, values map[string]string) {
	c := in.controller
	names := strings.Fields(strings.ReplaceAll(values["plugins"], ",", " "))
	switch {
	case values["plugins"] == unread:
		r.lack("add custom plugins to luaPlugins", "KONG_PLUGINS comes from another object and was not read, so exactly the bundled plugins are enabled")
		names = nil
	case len(names) > 0 && !slices.Contains(names, "bundled"):
		r.warn("list them and request-termination in settings.plugins, if the others must stay off",
			"KONG_PLUGINS enables only some plugins, and Sluice all bundled ones")
	}

	for _, name := range names {
		switch {
		case name == "bundled", name == "off", slices.Contains(c.lua.enabled, name):
		case pluginName.MatchString(name):
			c.lua.enabled = append(c.lua.enabled, name)
		default:
			r.warn("rename it, and add it to luaPlugins", "KONG_PLUGINS: %q is not a name that the chart accepts for a plugin", name)
		}
	}

	for _, m := range c.mounts() {
		module, onPath := moduleOf(m.MountPath, values["lua_package_path"])
		if !onPath {
			continue
		}
		files, _ := in.filesOf(m)
		if strings.HasPrefix(module, pluginFolder) || hasLua(module, files) {
			c.lua.mounts = append(c.lua.mounts, luaMount{m, module, files})
			c.carriedMounts = append(c.carriedMounts, m.MountPath)
		}
	}
}

// moduleOf returns a path relative to the innermost folder in which Kong looks for modules.
func moduleOf(file, packagePath string) (module string, found bool) {
	for template := range strings.SplitSeq(packagePath+";/usr/local/share/lua/5.1/?.lua", ";") {
		folder, isTemplate := strings.CutSuffix(strings.TrimSpace(template), "/?.lua")
		rest, isBelow := strings.CutPrefix(file, folder+"/")
		isInnermost := !found || len(rest) < len(module)
		if isTemplate && isBelow && isInnermost {
			module = rest
			found = true
		}
	}
	return module, found
}

func hasLua(module string, files map[string][]byte) bool {
	for name := range files {
		if path.Ext(path.Join(module, name)) == ".lua" {
			return true
		}
	}
	return false
}

func packagePath(folder string) string { return folder + "/?.lua;" + folder + "/?/init.lua;" }

// carryLuaMounts sets the values that mount and enable plugins. Other mounts come along, because any code may require them.
func (in *Installation) carryLuaMounts(r *Report, plugins []string) {
	c := in.controller
	var objects []string
	needsPath := false
	for _, m := range c.lua.mounts {
		name := m.plugin()
		source := "the mount at " + m.MountPath
		switch {
		case pluginset.IsReserved(name):
			r.warn("install it under another name, if you rely on its changes", "%s changes Kong's plugin %s, and is not carried over", source, name)
			continue
		case slices.Contains(c.lua.enabled, name) && !slices.Contains(plugins, name): // CarryLua has reported why
			continue
		case slices.Contains(plugins, name) && m.module == pluginFolder+name && m.SubPath == "":
			in.setValue(r, source, "luaPlugins."+name, m.luaPlugin())
		default:
			in.addMount(m.mount, path.Join(luaFolder, m.module), bothPlanes...)
			r.Carried = append(r.Carried, source+" -> extraVolumes")
			needsPath = true
		}
		objects = append(objects, m.String())
	}

	// The chart sets both for its luaPlugins.
	if needsPath && in.Values.get("luaPlugins") == nil {
		in.Values.set("settings.lua_package_path", packagePath(luaFolder))
	}
	others := slices.DeleteFunc(slices.Clone(plugins), func(name string) bool { return in.Values.get("luaPlugins."+name) != nil })
	if len(others) > 0 {
		in.setValue(r, "KONG_PLUGINS", "settings.plugins", "bundled,"+strings.Join(others, ","))
	}

	if len(objects) > 0 && !in.o.InPlace {
		slices.Sort(objects)
		r.warn("copy them to Sluice's namespace before you install it, or use --in-place",
			"Sluice's pods need the Lua code of namespace %s: %s", namespaceOf(c.object), strings.Join(slices.Compact(objects), ", "))
	}
}

// luaPlugin returns the mount as an entry of the chart's luaPlugins.
func (m luaMount) luaPlugin() Values {
	entry := Values{"configMap": m.source}
	if m.kind == "Secret" {
		entry = Values{"secret": m.source}
	}
	if len(m.items) > 0 {
		entry["items"] = m.items
	}
	return entry
}
