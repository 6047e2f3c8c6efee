package pluginset

import (
	"cmp"
	"slices"
	"sync"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// bundle holds the bundled plugins. What they declare applies even if they are disabled or replaced, because
// their configs and entities may remain in the store.
type bundle struct {
	plugins  *Set
	entities func() map[string]*entity.Def
}

func newBundle(plugins *Set) *bundle {
	return &bundle{
		plugins: plugins,
		entities: sync.OnceValue(func() map[string]*entity.Def {
			defs := map[string]*entity.Def{}
			for _, def := range entity.All(entity.Options{Extra: plugins.Entities()}) {
				defs[def.Kind()] = def
			}
			return defs
		}),
	}
}

// Bundled returns all bundled plugins, including those that are not in s. Its ByName also finds their clones.
func (s *Set) Bundled() *Set { return cmp.Or(s.bundledView, s.bundle.plugins) }

// Declared returns the plugin whose Partial, LuaFields, Offline and Traits apply to configs with the name. A bundled plugin
// takes precedence even if it is disabled or replaced, because its configs may remain. An unknown name yields an empty plugin.
func (s *Set) Declared(name string) *pdk.Plugin {
	if p := cmp.Or(s.Bundled().ByName(name), s.ByName(name)); p != nil {
		return p
	}
	return &pdk.Plugin{}
}

// Role returns the role of the named plugin. A bundled plugin has its role even if it is not enabled.
func (s *Set) Role(name string) pdk.Role {
	if d := s.Defined().Get(name); d != nil {
		return d.Role()
	}
	if p := cmp.Or(s.ByName(name), s.Bundled().ByName(name)); p != nil {
		return p.Role
	}
	return pdk.RoleUndeclared
}

// MayAuthenticate reports whether a plugin may authenticate requests. It assumes that custom code does, and so does nil.
func MayAuthenticate(p *pdk.Plugin) bool {
	if p == nil || p.Role == pdk.RoleAuthentication || p.Role == pdk.RoleUndeclared {
		return true
	}
	config := p.Schema.Field("config")
	return config != nil && config.Hints != nil && config.Hints.MayAuthenticate
}

// PartialSlots returns the slots of the plugins that take partials; see entity.Options.
func (s *Set) PartialSlots() map[string]entity.PartialSlot {
	slots := map[string]entity.PartialSlot{}
	for _, p := range slices.Concat(s.Bundled().ordered, s.ordered) {
		if slot := s.Declared(p.Name).Partial; slot.Type != "" {
			slots[p.Name] = slot
		}
	}
	return slots
}

// DeclaredEntity returns the definition whose Traits apply to an entity kind. A core or bundled definition takes
// precedence, even if a custom plugin redefines the kind. For any other kind, the result has only Traits set.
func (s *Set) DeclaredEntity(kind string) *entity.Def {
	return cmp.Or(s.bundle.entities()[kind], customEntity)
}

// customEntity holds the traits of the entity kinds that custom plugins define, because those plugins declare no traits.
// Some of those kinds are renamed copies of bundled kinds.
var customEntity = &entity.Def{Traits: trait.Entity{
	Additive: true,
	Password: trait.Password{IsHashed: func(o schema.Object) bool { return o["hash_secret"] == true }},
}}
