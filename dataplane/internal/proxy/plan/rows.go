package plan

import "github.com/sluice-gateway/sluice/shared/base/cow"

// rows holds the entities of a table by id. It is immutable.
type rows struct {
	// indexed holds the entities that have their id in a field.
	// others holds the rest, such as those with another primary key.
	indexed cow.Index
	others  cow.Map[any]
}

// Len returns the number of entities.
func (r *rows) Len() int { return r.indexed.Len() + r.others.Len() }

// Get returns the entity with an id.
func (r *rows) Get(id string) (any, bool) {
	if v := r.indexed.Get(id); v != nil {
		return v, true
	}
	return r.others.Get(id)
}

// All calls fn for each entity, in no particular order, until fn returns false.
func (r *rows) All(fn func(id string, e any) bool) {
	finished := r.indexed.All(fn)
	if finished {
		r.others.All(fn)
	}
}

// asChanges returns the changes that would add all entities to an empty table.
func (r *rows) asChanges() []change {
	all := make([]change, 0, r.Len())
	for id, e := range r.All {
		all = append(all, change{id, e})
	}
	return all
}

// withChanges returns a copy with changes applied. Their ids must be distinct.
func (r *rows) withChanges(id column, changes []change) rows {
	isIndexed := make([]bool, len(changes))
	others := r.others.Edit()
	for i, c := range changes {
		isIndexed[i] = c.value != nil && id.field != nil && id.text(c.value) == c.id
		if c.value == nil || isIndexed[i] {
			others.Delete(c.id)
		} else {
			others.Set(c.id, c.value)
		}
	}

	if r.indexed.Len() == 0 {
		indexed := cow.MakeIndex(id.field, len(changes), func(i int) any {
			if !isIndexed[i] {
				return nil
			}
			return changes[i].value
		})
		return rows{indexed, others.Done()}
	}

	indexed := r.indexed.Edit(id.field)
	for i, c := range changes {
		if isIndexed[i] {
			indexed.Set(c.value)
		} else {
			indexed.Delete(c.id)
		}
	}
	return rows{indexed.Done(), others.Done()}
}
