package model

import (
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Kinds holds the kinds of one catalog. It is immutable.
type Kinds struct {
	All    []*Kind // in dependency order
	ByName map[string]*Kind
	// Bundled holds the bundled plugins, enabled or not.
	Bundled *pluginset.Set
}

// Compile compiles the definitions into kinds, sorted in dependency order.
func Compile(defs []*entity.Def, plugins *pluginset.Set) (*Kinds, error) {
	byName := make(map[string]*Kind, len(defs))
	var all []*Kind
	core := entity.All(entity.Options{})

	for _, def := range defs {
		if byName[def.Kind()] != nil {
			return nil, fmt.Errorf("two kinds are named %s", def.Kind())
		}

		k := &Kind{
			Def:             def,
			Declared:        plugins.DeclaredEntity(def.Kind()),
			bundled:         plugins.Bundled(),
			Schema:          def.Schema,
			Name:            def.Kind(),
			PK:              "id",
			Local:           def.Hidden || (def.Schema.NotExported && !def.Schema.Runtime),
			Core:            slices.ContainsFunc(core, func(d *entity.Def) bool { return d.Kind() == def.Kind() }),
			WorkspaceScoped: def.Schema.Workspaceable,
		}
		if len(def.Schema.PrimaryKey) > 0 {
			k.PK = def.Schema.PrimaryKey[0]
		}

		byName[k.Name] = k
		all = append(all, k)
	}

	for _, k := range all {
		if err := k.compile(byName); err != nil {
			return nil, fmt.Errorf("kind %s: %w", k.Name, err)
		}
	}
	return &Kinds{sortKinds(all), byName, plugins.Bundled()}, nil
}

// sortKinds sorts kinds topologically, so that each kind follows those it references.
func sortKinds(all []*Kind) []*Kind {
	out := make([]*Kind, 0, len(all))
	visited := map[*Kind]bool{}
	var visit func(k *Kind)
	visit = func(k *Kind) {
		if visited[k] {
			return
		}
		visited[k] = true
		for _, r := range k.Foreign {
			visit(r.Target)
		}
		out = append(out, k)
	}
	for _, k := range all {
		visit(k)
	}
	return out
}

// FindReference returns a foreign field of a kind, or nil.
func (s *Kinds) FindReference(kind, field string) *Reference {
	k := s.ByName[kind]
	if k == nil {
		return nil
	}
	for i := range k.Foreign {
		if k.Foreign[i].Field == field {
			return &k.Foreign[i]
		}
	}
	return nil
}

// ReferencesIn returns the entities that an entity refers to, given its index entries.
func (s *Kinds) ReferencesIn(k *Kind, indexes []store.Index) (refs []Ref) {
	for _, index := range indexes {
		if index.Exclusive {
			continue
		}
		for _, target := range s.All {
			if slices.ContainsFunc(target.Referrers, func(r Reference) bool { return r.Index == index.Name }) ||
				slices.Contains(target.SoftReferrers, SoftReference{k, index.Name}) {
				refs = append(refs, Ref{target.Name, index.Key})
			}
		}
	}
	return refs
}

// GrantsAccess reports whether entities of a kind give a client access, so that deleting one revokes
// it. These kinds are consumers, their credentials and their group memberships.
func (s *Kinds) GrantsAccess(name string) bool {
	k := s.ByName[name]
	if k == nil || name == "plugins" {
		return false
	}
	return name == Consumers || slices.ContainsFunc(k.Foreign, func(r Reference) bool { return r.Target != nil && r.Target.Name == Consumers })
}
