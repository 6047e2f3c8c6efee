// Package missing finds the entities of one store's configuration that another store's lacks. Tools such as
// decK give an entity a different ID in each store, so an entity is present if the other store has its ID, or
// else the values that its schema makes unique. An entity without such values is present only if the other store
// has an equal entity.
package missing

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Options configures Find.
type Options struct {
	// Kinds are the kinds to compare, except those that the gateway writes itself, such as sessions. Nil means
	// the core kinds.
	Kinds *entity.Kinds
	// Served and Offered are whole configurations.
	Served, Offered []config.Change
	// NamedWorkspacesOnly leaves out the default workspace and the entities outside workspaces.
	NamedWorkspacesOnly bool
}

// Result describes the served entities that are not offered.
type Result struct {
	Count int
	// First names one of them, without any secret.
	First string
}

func (r Result) String() string {
	if r.Count == 1 {
		return r.First
	}
	return fmt.Sprintf("%s and %d more", r.First, r.Count-1)
}

// Find compares two configurations.
func Find(o Options) (r Result) {
	if o.Kinds == nil {
		o.Kinds = entity.NewKinds(entity.Options{})
	}

	served := newIndex(o.Kinds, o.Served)
	offered := newIndex(o.Kinds, o.Offered)
	for _, def := range o.Kinds.All() {
		if def.Schema.Runtime {
			continue
		}

		kind := def.Kind()
		var lacking []string
		for id, body := range served.bodies[kind] {
			skipped := o.NamedWorkspacesOnly && member(body, "ws_id") == ""
			if !skipped && !offered.has(served, kind, id) {
				lacking = append(lacking, id)
			}
		}

		if r.Count == 0 && len(lacking) > 0 {
			id := slices.Min(lacking)
			body := served.bodies[kind][id]
			r.First = kind + " " + cmp.Or(member(body, "name"), member(body, "username"), id)
		}
		r.Count += len(lacking)
	}

	return r
}

func member(body []byte, name string) string { return schema.GetString(schema.Peek(body, name), name) }

// identity stands for an entity in any store.
type identity [sha256.Size]byte

// index is a configuration by kind and ID.
type index struct {
	kinds  *entity.Kinds
	bodies map[string]map[string][]byte
	// identities is filled for a kind when it is first needed.
	identities map[string]map[identity]bool
}

func newIndex(kinds *entity.Kinds, entities []config.Change) *index {
	x := &index{kinds: kinds, bodies: map[string]map[string][]byte{}, identities: map[string]map[identity]bool{}}
	for _, e := range entities {
		if x.bodies[e.Kind] == nil {
			x.bodies[e.Kind] = map[string][]byte{}
		}
		x.bodies[e.Kind][e.ID] = e.Body
	}
	return x
}

// has reports whether x has an entity of another configuration.
func (x *index) has(other *index, kind, id string) bool {
	if len(x.bodies[kind]) == 0 {
		return false
	}
	if x.bodies[kind][id] != nil {
		return true
	}
	if x.identities[kind] == nil {
		x.identities[kind] = map[identity]bool{}
		for own := range x.bodies[kind] {
			x.identities[kind][x.identify(kind, own, maxDepth)] = true
		}
	}
	return x.identities[kind][other.identify(kind, id, maxDepth)]
}

// maxDepth bounds the references that identify follows, because a custom kind may refer to itself.
const maxDepth = 5

// identify hashes an entity's workspace and identifying fields. If the entity cannot be read, it hashes the ID.
func (x *index) identify(kind, id string, depth int) identity {
	def := x.kinds.ByKind(kind)
	var o schema.Object
	if def == nil || depth == 0 || json.Unmarshal(x.bodies[kind][id], &o) != nil {
		return sha256.Sum256([]byte(id))
	}
	workspace := schema.GetString(o, "ws_id")
	values := schema.Object{"ws_id": cmp.Or(member(x.bodies[entity.WorkspaceNames.Kind()][workspace], "name"), workspace)}
	for _, name := range identifyingFields(def.Schema, o) {
		values[name] = o[name]
		if f := def.Schema.Field(name); f != nil && f.Type == schema.Foreign && o[name] != nil {
			values[name] = x.identify(f.Reference, schema.GetString(o, name+".id"), depth-1)
		}
	}
	encoded, _ := json.Marshal(values) // decoded values always encode
	return sha256.Sum256(encoded)
}

func identifyingFields(s *schema.Schema, o schema.Object) (names []string) {
	if len(s.CacheKey) > 0 {
		return s.CacheKey
	}
	for i := range s.Fields {
		if f := &s.Fields[i]; f.Unique && f.Name != "id" && o[f.Name] != nil {
			return []string{f.Name}
		}
	}
	for name, value := range o {
		if value != nil && !slices.Contains([]string{"id", "ws_id", "created_at", "updated_at", "tags"}, name) {
			names = append(names, name)
		}
	}
	return names
}
