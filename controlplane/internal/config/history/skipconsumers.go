package history

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func (h *History) belongsToConsumers(c store.Change) bool {
	return consumerdata.IncludesStored(h.o.Kinds, c.Kind, c.Before) || consumerdata.IncludesStored(h.o.Kinds, c.Kind, c.Body)
}

// withoutConsumers removes the changes of what belongs to consumers, except those that follow from the others:
// a consumer's plugin comes back with its route, and is deleted with it.
func (h *History) withoutConsumers(tx store.Tx, changes []store.Change) []store.Change {
	others := map[entityKey]store.Change{}
	for _, c := range changes {
		if !h.belongsToConsumers(c) {
			others[entityKey{c.Kind, c.ID}] = c
		}
	}
	return slices.DeleteFunc(changes, func(c store.Change) bool {
		_, isOther := others[entityKey{c.Kind, c.ID}]
		return !isOther && !h.followsParent(tx, c, others)
	})
}

// followsParent reports whether an entity is deleted or created together with one that it refers to.
func (h *History) followsParent(tx store.Tx, c store.Change, parents map[entityKey]store.Change) (follows bool) {
	if c.Before != nil && c.Body != nil {
		return false
	}
	isCreation := c.Before == nil
	o := h.decodeBody(c.Kind, slices.Concat(c.Before, c.Body)) // the one that exists
	for _, f := range h.o.Kinds.ByKind(c.Kind).Schema.Fields {
		id := schema.GetString(o, f.Name+".id")
		if f.Type != schema.Foreign || id == "" {
			continue
		}
		parent, changes := parents[entityKey{f.Reference, id}]
		_, err := tx.Get(f.Reference, id)
		switch {
		case changes && isCreation && parent.Before == nil, changes && !isCreation && parent.Body == nil:
			follows = true
		case isCreation && err != nil: // its consumer stays deleted
			return false
		}
	}
	return follows
}
