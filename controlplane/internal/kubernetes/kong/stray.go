package kong

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// strayProtection returns the annotation, if any, in which an object asks for one of Kong's protections only under a
// misspelled or obsolete prefix.
func strayProtection(v *graph.View, object graph.Ref, all map[string]string) string {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		meant := MeantAnnotation(key)
		values := Split(all[key])
		restrictsRoute := slices.Contains(routeKinds, object.Kind) && len(values) > 0 && all[meant] == ""

		switch meant {
		case Prefix + "plugins":
			if slices.ContainsFunc(values, func(name string) bool { return isMissed(v, object, all, name) }) {
				return key
			}
		case Prefix + "methods":
			if restrictsRoute {
				return key
			}
		case Prefix + "protocols":
			if restrictsRoute && !slices.Contains(values, "http") {
				return key
			}
		}
	}
	return ""
}

// isMissed reports whether an object needs a plugin that it names under a stray prefix. A name without a plugin is a
// leftover if the object has others.
func isMissed(v *graph.View, object graph.Ref, all map[string]string, name string) bool {
	working := PluginNames(all)
	plugin := pluginOf(v, object, name)
	if plugin == "" {
		return len(working) == 0
	}
	isReplaced := slices.ContainsFunc(working, func(other string) bool { return pluginOf(v, object, other) == plugin })
	return !isReplaced && v.Config().PluginRole(plugin) != pdk.RoleOptional
}

// NamesPluginWithRole reports whether one of the plugins in an object's annotations has a role.
func NamesPluginWithRole(v *graph.View, object graph.Ref, all map[string]string, role pdk.Role) bool {
	return slices.ContainsFunc(PluginNames(all), func(name string) bool { return v.Config().PluginRole(pluginOf(v, object, name)) == role })
}

// pluginOf returns the plugin that a KongPlugin or KongClusterPlugin configures, such as "cors", or "" if there is none.
func pluginOf(v *graph.View, from graph.Ref, name string) string {
	key := pluginKeyOf(from, name)
	if p := kinds.KongPlugin.Get(v, key.Namespace, key.Name); p != nil {
		return p.Plugin
	}
	if p := kinds.KongClusterPlugin.Get(v, "", key.Name); p != nil {
		return p.Plugin
	}
	return ""
}

// pluginKeyOf reads "name" or "namespace:name".
func pluginKeyOf(from graph.Ref, text string) graph.Name {
	if namespace, name, ok := strings.Cut(text, ":"); ok {
		return graph.Name{Namespace: namespace, Name: name}
	}
	return graph.Name{Namespace: from.Name.Namespace, Name: text}
}

// RefuseStray returns the error for an annotation that asks for a protection under a prefix that nothing reads, or nil for "".
func RefuseStray(key string) error {
	if key == "" {
		return nil
	}
	return fmt.Errorf("annotation %s may restrict access, but nothing reads its prefix; write %s, or remove it", key, MeantAnnotation(key))
}
