package plugins

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
)

// Registry is a set of plugins that were checked against each other, and the result of loading them. It is immutable.
type Registry struct {
	*pluginset.Set

	lua     kit.Options
	missing []string
	// refusesUploads is set if custom_plugin_streaming_enabled is off.
	refusesUploads bool
}

// NewRegistry returns a registry of the given plugins. It panics on programming errors: two plugins
// that share a name, an entity or an endpoint, or a plugin that is incomplete or has a malformed
// schema. A custom plugin replaces a bundled one whose name is not reserved; see IsReserved.
func NewRegistry(list []*pdk.Plugin) *Registry {
	return &Registry{Set: Bundled().Select(compile(list))}
}

// compile checks plugins as NewRegistry describes, compiles their schemas, and returns those that are not replaced.
func compile(list []*pdk.Plugin) (compiled []*pdk.Plugin) {
	owners := map[string]string{}
	var kinds []*entity.Def // several plugins may share one definition
	claim := func(p *pdk.Plugin, what string) {
		if other, ok := owners[what]; ok {
			panic(fmt.Sprintf("plugins %s and %s both have the %s", other, p.Name, what))
		}
		owners[what] = p.Name
	}

	for _, p := range list {
		if yields(p) && slices.ContainsFunc(list, func(other *pdk.Plugin) bool { return other != p && other.Name == p.Name }) {
			continue
		}
		if reason := incompleteReason(p); reason != "" {
			panic(fmt.Sprintf("plugin %q %s", p.Name, reason))
		}

		claim(p, "name "+p.Name)
		for _, d := range p.Entities {
			d.Schema.Compile()
			if !slices.Contains(kinds, d) {
				claim(p, "entity "+d.Kind())
				kinds = append(kinds, d)
			}
		}
		for _, e := range p.Endpoints {
			claim(p, "endpoint "+e.Method+" "+e.Path)
		}

		p.Schema.Compile()
		compiled = append(compiled, p)
	}
	return compiled
}

// ByPriority orders plugins as they run: higher priorities first, equal ones in
// reverse alphabetical order.
func ByPriority(a, b *pdk.Plugin) int { return pluginset.ByPriority(a, b) }

func incompleteReason(p *pdk.Plugin) string {
	switch {
	case p.Name == "":
		return "has no name"
	case p.Build == nil:
		return "has no Build"
	case p.Schema == nil:
		return "has no schema"
	case p.Schema.Name != p.Name:
		return "has a schema named " + p.Schema.Name
	case p.Schema.Field("config") == nil:
		return "has a schema without config"
	}

	for _, d := range p.Entities {
		if d.Schema == nil || d.New == nil || d.Schema.Name == "" {
			return "has an entity without name, schema or New"
		}
	}

	methods := []string{http.MethodGet, http.MethodDelete, http.MethodPost, http.MethodPut, http.MethodPatch}
	for _, e := range p.Endpoints {
		if e.Handle == nil || !strings.HasPrefix(e.Path, "/") || !slices.Contains(methods, e.Method) {
			return "has an endpoint without method, path or Handle"
		}
	}
	return ""
}
