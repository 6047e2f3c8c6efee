package plan

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/base/cow"
)

// table holds the entities of one kind. It is immutable.
type table struct {
	schema *tableSchema
	byID   rows
	// byRef holds one index per foreign key, in the order of schema.refs. Each maps a parent's id to
	// the entities that refer to it. It is nil until the first lookup if schema.lazyRefs is set.
	byRef atomic.Pointer[[]cow.Map[*group]]
	// spaces holds the workspaces of entities outside the default workspace, by id.
	spaces cow.Map[string]
	// index finds entities by key. If schema.lazyIndex is set, it is nil until the first lookup.
	// indexing is locked while index or byRef is built.
	index    atomic.Pointer[index]
	indexing sync.Mutex
	// usernames is used by the table of consumers only.
	usernames usernameIndex
}

// index holds the entities of a table by key. It is immutable.
type index struct {
	// byKey holds one index per key field, in the order of schema.keys. It covers the default
	// workspace, and kinds that have no workspace.
	byKey []cow.Index
	// keysOf holds the equivalent of byKey for each of the other workspaces, by workspace id.
	keysOf map[string][]cow.Index
}

func newTable(s *tableSchema) *table {
	return &table{schema: s}
}

// change is a decoded change. Its value is nil for a deletion.
type change struct {
	id    string
	value any
}

// minChangesForParallelBuild is the number of changes at which the parts of a table are built in parallel.
const minChangesForParallelBuild = 1000

// withChanges returns a copy of the table with changes applied. Their ids must be distinct. spaces holds the
// workspaces of entities outside the default workspace, by id.
func (t *table) withChanges(changes []change, spaces map[string]string) *table {
	next := newTable(t.schema)
	parts := []func(){
		func() { next.byID = t.byID.withChanges(t.schema.id, changes) },
		func() {
			next.spaces = t.updateWorkspaces(changes, spaces)
			if old := t.index.Load(); old != nil || !t.schema.lazyIndex {
				next.index.Store(old.withChanges(t, changes, spaces))
			}
		},
	}

	if !t.schema.lazyRefs.Load() {
		old := t.refIndexes()
		byRef := make([]cow.Map[*group], len(old))
		next.byRef.Store(&byRef)
		for i, c := range t.schema.refs {
			parts = append(parts, func() { byRef[i] = t.updateRefIndex(old[i], c, changes) })
		}
	}

	runParts(len(changes) >= minChangesForParallelBuild, parts...)
	return next
}

// runParts runs independent functions, concurrently if parallel is set, and waits for them.
func runParts(parallel bool, parts ...func()) {
	var work sync.WaitGroup
	for _, part := range parts {
		if parallel {
			work.Go(part)
		} else {
			part()
		}
	}
	work.Wait()
}

// isInitialLoad reports whether the table is empty and changes has no deletions.
func (t *table) isInitialLoad(changes []change) bool {
	return t.byID.Len() == 0 && !slices.ContainsFunc(changes, func(c change) bool { return c.value == nil })
}

// updateWorkspaces returns the workspace map with changes applied.
func (t *table) updateWorkspaces(changes []change, spaces map[string]string) cow.Map[string] {
	if t.spaces.Len() == 0 && len(spaces) == 0 {
		return t.spaces
	}
	where := t.spaces.Edit()
	for _, c := range changes {
		if now := spaces[c.id]; now != "" {
			where.Set(c.id, now)
		} else {
			where.Delete(c.id)
		}
	}
	return where.Done()
}

// withChanges returns the index of t with changes applied. x may be nil.
func (x *index) withChanges(t *table, changes []change, spaces map[string]string) *index {
	next := &index{byKey: make([]cow.Index, len(t.schema.keys))}
	touched := map[string]struct{}{"": {}}
	if x != nil {
		next.keysOf = maps.Clone(x.keysOf)
	}
	if len(spaces) > 0 || t.spaces.Len() > 0 {
		for _, c := range changes {
			before, _ := t.spaces.Get(c.id)
			touched[spaces[c.id]] = struct{}{}
			touched[before] = struct{}{}
		}
	}

	for space := range touched {
		keys := make([]cow.Index, len(t.schema.keys))
		for i, column := range t.schema.keys {
			keys[i] = updateKeyIndex(t, x.keys(space, i), column, space, changes, spaces)
		}
		switch {
		case space == "":
			next.byKey = keys
		case next.keysOf == nil:
			next.keysOf = map[string][]cow.Index{space: keys}
		default:
			next.keysOf[space] = keys
		}
	}

	return next
}

// updateKeyIndex returns a workspace's index on one column, with changes applied.
func updateKeyIndex(t *table, keys cow.Index, keyColumn column, space string, changes []change, spaces map[string]string) cow.Index {
	if keys.Len() == 0 && t.isInitialLoad(changes) {
		hasKey := make([]bool, len(changes))
		for i, c := range changes {
			hasKey[i] = spaces[c.id] == space && keyColumn.text(c.value) != ""
		}
		return cow.MakeIndex(keyColumn.field, len(changes), func(i int) any {
			if !hasKey[i] {
				return nil
			}
			return changes[i].value
		})
	}

	edit := keys.Edit(keyColumn.field)
	// Delete all old keys first, because a key may move from one entity to another.
	for _, c := range changes {
		if before, _ := t.spaces.Get(c.id); before != space {
			continue
		}
		if e, ok := t.byID.Get(c.id); ok {
			if key := keyColumn.text(e); key != "" {
				edit.Delete(key)
			}
		}
	}

	for _, c := range changes {
		if c.value != nil && spaces[c.id] == space && keyColumn.text(c.value) != "" {
			edit.Set(c.value)
		}
	}
	return edit.Done()
}

// keys returns a workspace's index on the i-th key column. x may be nil.
func (x *index) keys(space string, i int) cow.Index {
	if x == nil {
		return cow.Index{}
	}
	if space == "" {
		return x.byKey[i]
	}
	if keys, ok := x.keysOf[space]; ok {
		return keys[i]
	}
	return cow.Index{}
}

// keys returns a workspace's index on the i-th key column.
func (t *table) keys(space string, i int) cow.Index {
	x := t.index.Load()
	if x == nil {
		x = t.makeIndex()
	}
	return x.keys(space, i)
}

// makeIndex builds the table's index on first use.
func (t *table) makeIndex() *index {
	t.indexing.Lock()
	defer t.indexing.Unlock()
	if x := t.index.Load(); x != nil {
		return x
	}
	spaces := map[string]string{}
	t.spaces.All(func(id, space string) bool {
		spaces[id] = space
		return true
	})
	x := (*index)(nil).withChanges(newTable(t.schema), t.byID.asChanges(), spaces)
	t.index.Store(x)
	return x
}

// refIndexes returns byRef, and builds it on first use. Later tables of the kind then have it from the start.
func (t *table) refIndexes() []cow.Map[*group] {
	if byRef := t.byRef.Load(); byRef != nil {
		return *byRef
	}
	t.indexing.Lock()
	defer t.indexing.Unlock()
	if byRef := t.byRef.Load(); byRef != nil {
		return *byRef
	}
	t.schema.lazyRefs.Store(false)
	all := t.byID.asChanges()
	byRef := make([]cow.Map[*group], len(t.schema.refs))
	for i, c := range t.schema.refs {
		byRef[i] = newTable(t.schema).updateRefIndex(cow.Map[*group]{}, c, all)
	}
	t.byRef.Store(&byRef)
	return byRef
}

// updateRefIndex returns the table's index on a foreign key, with changes applied.
func (t *table) updateRefIndex(byRef cow.Map[*group], refColumn column, changes []change) cow.Map[*group] {
	type members struct {
		without []string
		with    []change
	}
	touched := map[string]*members{}
	membersOf := func(ref string) *members {
		g := touched[ref]
		if g == nil {
			g = &members{}
			touched[ref] = g
		}
		return g
	}

	if t.isInitialLoad(changes) {
		sizes := map[string]int{}
		for _, c := range changes {
			if ref := refColumn.ref(c.value); ref != "" {
				sizes[ref]++
			}
		}
		for ref, n := range sizes {
			membersOf(ref).with = make([]change, 0, n)
		}
	}

	for _, c := range changes {
		if old, ok := t.byID.Get(c.id); ok {
			if ref := refColumn.ref(old); ref != "" {
				g := membersOf(ref)
				g.without = append(g.without, c.id)
			}
		}
		if c.value != nil {
			if ref := refColumn.ref(c.value); ref != "" {
				g := membersOf(ref)
				g.with = append(g.with, c)
			}
		}
	}

	if byRef.Len() == 0 {
		type made struct {
			ref   string
			group *group
		}
		groups := make([]made, 0, len(touched))
		for ref, c := range touched {
			if g := (*group)(nil).update(t.schema, c.without, c.with); g != nil {
				groups = append(groups, made{ref, g})
			}
		}
		return cow.Make(len(groups), func(i int) (string, *group) { return groups[i].ref, groups[i].group })
	}

	edit := byRef.Edit()
	for ref, c := range touched {
		old, _ := byRef.Get(ref)
		if g := old.update(t.schema, c.without, c.with); g != nil {
			edit.Set(ref, g)
		} else {
			edit.Delete(ref)
		}
	}
	return edit.Done()
}
