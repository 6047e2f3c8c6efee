package history

import (
	"bytes"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func (h *History) belongsToConsumers(c store.Change) bool {
	return consumerdata.IncludesStored(h.o.Kinds, c.Kind, c.Before) || consumerdata.IncludesStored(h.o.Kinds, c.Kind, c.Body)
}

// consumerFilter decides which changes of consumer data a rollback must keep, because its other changes require them.
type consumerFilter struct {
	h      *History
	tx     store.Tx
	trails map[entityKey]*trail
	others map[entityKey]store.Change
}

// withoutConsumers removes the changes of consumer data, except those that the other changes require.
func (h *History) withoutConsumers(tx store.Tx, changes []store.Change, trails map[entityKey]*trail) []store.Change {
	f := consumerFilter{h, tx, trails, map[entityKey]store.Change{}}
	for _, c := range changes {
		if !h.belongsToConsumers(c) {
			f.others[entityKey{c.Kind, c.ID}] = c
		}
	}
	return slices.DeleteFunc(changes, func(c store.Change) bool { return !f.keeps(c) })
}

func (f *consumerFilter) keeps(c store.Change) bool {
	_, isOther := f.others[entityKey{c.Kind, c.ID}]
	switch {
	case f.h.o.Kinds.ByKind(c.Kind) == nil:
		return false // it may belong to a consumer
	case isOther:
		return true
	case c.Before == nil:
		return f.returnsWithParent(c)
	case c.Body == nil:
		return f.losesParent(c)
	}
	return f.isRenamedWithPlugin(c)
}

// returnsWithParent reports whether an entity was deleted in the same revision as a parent that the rollback restores,
// and all of its other parents exist.
func (f *consumerFilter) returnsWithParent(c store.Change) (returns bool) {
	deletedIn := f.trails[entityKey{c.Kind, c.ID}].deletedIn
	for _, key := range f.parentsOf(c.Kind, c.Body) {
		if parent, changes := f.others[key]; changes && parent.Before == nil {
			returns = returns || f.trails[key].deletedIn == deletedIn
		} else if _, err := f.tx.Get(key.kind, key.id); err != nil {
			return false
		}
	}
	return returns
}

// losesParent reports whether an entity refers to one that is deleted.
func (f *consumerFilter) losesParent(c store.Change) bool {
	return slices.ContainsFunc(f.parentsOf(c.Kind, c.Before), func(key entityKey) bool {
		parent, changes := f.others[key]
		return changes && parent.Body == nil
	})
}

func (f *consumerFilter) parentsOf(kind string, body []byte) (parents []entityKey) {
	o := f.h.decodeBody(kind, body)
	fields := f.h.o.Kinds.ByKind(kind).Schema.Fields
	for i := range fields {
		if id := schema.GetString(o, fields[i].Name+".id"); fields[i].Type == schema.Foreign && id != "" {
			parents = append(parents, entityKey{fields[i].Reference, id})
		}
	}
	return parents
}

// isRenamedWithPlugin reports whether a consumer or group was renamed, and a plugin goes back from the new name to the old.
func (f *consumerFilter) isRenamedWithPlugin(c store.Change) bool {
	current := f.h.decodeBody(c.Kind, c.Before)
	earlier := f.h.decodeBody(c.Kind, c.Body)
	for _, field := range []string{"name", "username", "custom_id"} {
		if current[field] == nil || earlier[field] == nil || current[field] == earlier[field] {
			continue
		}
		newName, _ := schema.EncodeJSON(current[field]) // it was decoded from JSON
		oldName, _ := schema.EncodeJSON(earlier[field])
		for key, other := range f.others {
			if key.kind == "plugins" && bytes.Contains(other.Before, newName) && bytes.Contains(other.Body, oldName) {
				return true
			}
		}
	}
	return false
}
