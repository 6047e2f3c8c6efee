package plugins

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/lua/kit"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Registry finds plugins by name. It is immutable.
type Registry struct {
	ordered []*pdk.Plugin
	byName  map[string]*pdk.Plugin
	lua     kit.Options
	missing []string
}

// NewRegistry returns a registry of the given plugins. It panics on programming errors: two plugins
// that share a name, an entity or an endpoint, or a plugin that is incomplete or has a malformed
// schema. A custom plugin replaces a bundled one whose name is not reserved; see IsReserved.
func NewRegistry(list []*pdk.Plugin) *Registry {
	r := &Registry{byName: map[string]*pdk.Plugin{}}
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
			if d.Schema.Compile(); !slices.Contains(kinds, d) {
				claim(p, "entity "+d.Kind())
				kinds = append(kinds, d)
			}
		}
		for _, e := range p.Endpoints {
			claim(p, "endpoint "+e.Method+" "+e.Path)
		}
		p.Schema.Compile()
		r.byName[p.Name] = p
		r.ordered = append(r.ordered, p)
	}
	slices.SortFunc(r.ordered, ByPriority)
	return r
}

// ByPriority orders plugins as they run: higher priorities first, equal ones in
// reverse alphabetical order.
func ByPriority(a, b *pdk.Plugin) int {
	if a.Priority != b.Priority {
		return cmp.Compare(b.Priority, a.Priority)
	}
	return strings.Compare(b.Name, a.Name)
}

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
	for _, e := range p.Endpoints {
		if e.Handle == nil || !strings.HasPrefix(e.Path, "/") || e.Method != http.MethodGet && e.Method != http.MethodDelete &&
			e.Method != http.MethodPost && e.Method != http.MethodPut && e.Method != http.MethodPatch {
			return "has an endpoint without method, path or Handle"
		}
	}
	return ""
}

// Ordered returns the plugins in the order in which they run.
func (r *Registry) Ordered() []*pdk.Plugin { return r.ordered }

// Names returns the names of the plugins in alphabetical order.
func (r *Registry) Names() []string {
	names := make([]string, 0, len(r.byName))
	for name := range r.byName {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// ByName returns the named plugin, or nil.
func (r *Registry) ByName(name string) *pdk.Plugin { return r.byName[name] }

// Schema returns the schema of the named plugin; see entity.Options.
func (r *Registry) Schema(name string) (*schema.Schema, bool) {
	p := r.byName[name]
	if p == nil {
		return nil, false
	}
	return p.Schema, true
}

// Entities returns the entity kinds that the plugins define; see entity.Options.
func (r *Registry) Entities() []*entity.Def {
	var out []*entity.Def
	for _, name := range r.Names() {
		for _, def := range r.byName[name].Entities {
			if !slices.Contains(out, def) {
				out = append(out, def)
			}
		}
	}
	return out
}
