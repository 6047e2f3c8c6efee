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
	h   *History
	log *undoLog
	// plugins are those of others.
	plugins []store.Change
	others  map[entityKey]store.Change
}

// withoutConsumers removes the changes of consumer data, except those that the other changes require.
func (h *History) withoutConsumers(log *undoLog, changes []store.Change) []store.Change {
	f := consumerFilter{h: h, log: log, others: map[entityKey]store.Change{}}
	for _, c := range changes {
		if h.belongsToConsumers(c) {
			continue
		}
		f.others[entityKey{c.Kind, c.ID}] = c
		if c.Kind == "plugins" {
			f.plugins = append(f.plugins, c)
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
	return f.h.isNamedAsBefore(c.Kind, c.Before, c.Body, f.plugins)
}

// returnsWithParent reports whether an entity was deleted in the same revision as a parent that the rollback restores,
// and all of its other parents exist.
func (f *consumerFilter) returnsWithParent(c store.Change) (returns bool) {
	deletedIn := f.log.trails[entityKey{c.Kind, c.ID}].deletedIn
	for _, key := range f.h.parentsOf(c.Kind, c.Body) {
		if parent, changes := f.others[key]; changes && parent.Before == nil {
			returns = returns || f.log.trails[key].deletedIn == deletedIn
		} else if body, _ := f.log.current(key); body == nil {
			return false
		}
	}
	return returns
}

// losesParent reports whether an entity refers to one that is deleted.
func (f *consumerFilter) losesParent(c store.Change) bool {
	return slices.ContainsFunc(f.h.parentsOf(c.Kind, c.Before), func(key entityKey) bool {
		parent, changes := f.others[key]
		return changes && parent.Body == nil
	})
}

func (h *History) parentsOf(kind string, body []byte) (parents []entityKey) {
	o := h.decodeBody(kind, body)
	fields := h.o.Kinds.ByKind(kind).Schema.Fields
	for i := range fields {
		if id := schema.GetString(o, fields[i].Name+".id"); fields[i].Type == schema.Foreign && id != "" {
			parents = append(parents, entityKey{fields[i].Reference, id})
		}
	}
	return parents
}

// isNamedAsBefore reports whether a consumer or group was renamed, and a restored plugin has only the old name.
func (h *History) isNamedAsBefore(kind string, renamed, original []byte, plugins []store.Change) bool {
	current := h.decodeBody(kind, renamed)
	earlier := h.decodeBody(kind, original)
	for _, field := range []string{"name", "username", "custom_id"} {
		if current[field] == nil || earlier[field] == nil || current[field] == earlier[field] {
			continue
		}
		newName, _ := schema.EncodeJSON(current[field]) // it was decoded from JSON
		oldName, _ := schema.EncodeJSON(earlier[field])
		for _, plugin := range plugins {
			hasOnlyOld := bytes.Contains(plugin.Body, oldName) && !bytes.Contains(plugin.Body, newName)
			if hasOnlyOld && h.decodeBody(plugin.Kind, plugin.Body)[schema.WorkspaceID] == earlier[schema.WorkspaceID] {
				return true
			}
		}
	}
	return false
}
