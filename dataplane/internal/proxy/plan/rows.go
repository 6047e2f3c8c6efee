package plan

import "github.com/sluice-gateway/sluice/dataplane/internal/proxy/cow"

// row is an entity with the checksum computed when it was decoded. Inspect skips a row whose checksum
// is 0.
type row struct {
	value    any
	checksum uint32
}

// rows holds the entities of a table by id. It is immutable.
type rows struct {
	// indexed holds the entities that have their id in a field, tagged with their checksums.
	// others holds the rest, such as those with another primary key.
	indexed cow.Index
	others  cow.Map[row]
}

// Len returns the number of entities.
func (r *rows) Len() int { return r.indexed.Len() + r.others.Len() }

// Get returns the entity with an id.
func (r *rows) Get(id string) (row, bool) {
	if v, checksum := r.indexed.Get(id); v != nil {
		return row{v, checksum}, true
	}
	return r.others.Get(id)
}

// All calls fn for each entity, in no particular order, until fn returns false.
func (r *rows) All(fn func(id string, e row) bool) {
	finished := r.indexed.All(func(id string, v any, checksum uint32) bool { return fn(id, row{v, checksum}) })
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
			others.Set(c.id, c.row)
		}
	}

	if r.indexed.Len() == 0 {
		indexed := cow.MakeIndex(id.field, len(changes), func(i int) (any, uint32) {
			if !isIndexed[i] {
				return nil, 0
			}
			return changes[i].value, changes[i].checksum
		})
		return rows{indexed, others.Done()}
	}

	indexed := r.indexed.Edit(id.field)
	for i, c := range changes {
		if isIndexed[i] {
			indexed.Set(c.value, c.checksum)
		} else {
			indexed.Delete(c.id)
		}
	}
	return rows{indexed.Done(), others.Done()}
}
