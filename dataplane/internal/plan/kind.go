package plan

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/go-json-experiment/json"

	"github.com/sluice-gateway/sluice/dataplane/internal/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// shape is how the entities of one kind are looked up. It is made once.
type shape struct {
	def *entity.Def
	// keys are the struct fields of unique and indexed fields; refs of foreign ones.
	keys, refs []column
	id, name   column
	// seldom is set when nothing of ours looks for a key of theirs, only plugins may.
	seldom bool
	marker *marker
}

type column struct {
	name  string
	index int
}

func newShape(def *entity.Def) *shape {
	s := &shape{def: def, id: column{index: -1}, name: column{index: -1}, seldom: def.Schema.Name == "routes" || def.Schema.Name == "services"}
	t := reflect.TypeOf(def.New()).Elem()
	s.marker = newMarker(t)
	fields := map[string]int{}
	for i := range t.NumField() {
		name, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
		fields[name] = i
	}
	for i := range def.Schema.Fields {
		f := &def.Schema.Fields[i]
		index, ok := fields[f.Name]
		if !ok {
			continue
		}
		c := column{f.Name, index}
		switch kind := t.Field(index).Type; {
		case f.Type == schema.Foreign && kind == reflect.TypeFor[*entity.Ref]() && !def.Many:
			s.refs = append(s.refs, c)
		case kind.Kind() == reflect.String && (f.Unique || f.Indexed || slices.Contains(def.Indexes, f.Name) || f.Name == def.Schema.EndpointKey):
			s.keys = append(s.keys, c)
		}
		if f.Name == "id" && t.Field(index).Type.Kind() == reflect.String {
			s.id = c
		}
		if f.Name == "name" && t.Field(index).Type.Kind() == reflect.String {
			s.name = c
		}
	}
	return s
}

// spaceMark is what a body has in it when it says its workspace.
var spaceMark = []byte(`"` + schema.WorkspaceID + `":`)

// refs are references that were decoded lately.
type refs [256]*entity.Ref

// decode makes the typed struct of a body, and returns the workspace that it says. What the
// struct has in common with what is in memory already, its id and references to the same
// entity, it shares.
func (s *shape) decode(id string, body []byte, lately *refs) (v any, space string, err error) {
	v = s.def.New()
	if err := json.Unmarshal(body, v); err != nil {
		return nil, "", fmt.Errorf("decode: %w", err)
	}
	fields := reflect.ValueOf(v).Elem()
	if s.id.index >= 0 {
		if f := fields.Field(s.id.index); f.String() == id {
			f.SetString(id)
		}
	}
	for _, c := range s.refs {
		f := fields.Field(c.index)
		r, _ := reflect.TypeAssert[*entity.Ref](f)
		if r == nil {
			continue
		}
		seen := &lately[maphash.String(markSeed, r.ID)%uint64(len(lately))]
		if *seen != nil && (*seen).ID == r.ID {
			f.Set(reflect.ValueOf(*seen))
		} else {
			*seen = r
		}
	}
	if s.def.Schema.Workspaceable && bytes.Contains(body, spaceMark) {
		var said struct {
			ID string `json:"ws_id"`
		}
		if err := json.Unmarshal(body, &said); err != nil {
			return nil, "", fmt.Errorf("decode: %w", err)
		}
		space = said.ID
	}
	return v, space, nil
}

func (c column) text(v any) string {
	if c.index < 0 {
		return ""
	}
	return reflect.ValueOf(v).Elem().Field(c.index).String()
}

func (c column) ref(v any) string {
	r, _ := reflect.TypeAssert[*entity.Ref](reflect.ValueOf(v).Elem().Field(c.index))
	return entity.RefID(r)
}

// table is the entities of one kind. It is immutable.
type table struct {
	shape *shape
	byID  cow.Map[served]
	// byRef is parallel to the shape's columns.
	byRef []cow.Map[*group]
	// spaces are the workspaces of entities that are not in the default one, by id.
	spaces cow.Map[string]
	// index is nil as long as nobody has looked for a key of a kind that is seldom looked
	// for by one. indexing is held while it is made.
	index    atomic.Pointer[index]
	indexing sync.Mutex
	// usernames is used by the table of consumers only.
	usernames usernameIndex
}

// served is an entity, and what its marker said of it when it was decoded; 0 for one that
// is not looked through.
type served struct {
	value any
	mark  uint64
}

// index is the entities of a table by their keys. It is immutable.
type index struct {
	// byKey is parallel to the shape's columns. It has the entities of the default
	// workspace, and those of kinds that belong to none.
	byKey []cow.Map[any]
	// keysOf are the keys of the other workspaces.
	keysOf map[string][]cow.Map[any]
}

func newTable(s *shape) *table {
	return &table{shape: s, byRef: make([]cow.Map[*group], len(s.refs))}
}

// change is an entity of a build, nil for one that is removed.
type change struct {
	id string
	served
}

// manyChanges is from how many changes on the parts of a table are made in parallel.
const manyChanges = 1000

// with returns the table after changes, each of an id of its own. spaces are the workspaces
// of those that are not in the default one, by id.
func (t *table) with(changes []change, spaces map[string]string) *table {
	next := newTable(t.shape)
	parts := []func(){
		func() { next.byID = t.reidentify(changes) },
		func() {
			next.spaces = t.respace(changes, spaces)
			if old := t.index.Load(); old != nil || !t.shape.seldom {
				next.index.Store(old.with(t, changes, spaces))
			}
		},
	}
	for i, c := range t.shape.refs {
		parts = append(parts, func() { next.byRef[i] = t.regroup(i, c, changes) })
	}
	inParallel(len(changes) >= manyChanges, parts...)
	return next
}

// inParallel runs what has nothing to do with each other, and waits.
func inParallel(worth bool, parts ...func()) {
	var work sync.WaitGroup
	for _, part := range parts {
		if worth {
			work.Go(part)
		} else {
			part()
		}
	}
	work.Wait()
}

// first tells whether changes are all that there will be.
func (t *table) first(changes []change) bool {
	return t.byID.Len() == 0 && !slices.ContainsFunc(changes, func(c change) bool { return c.value == nil })
}

// reidentify returns the entities by their ids.
func (t *table) reidentify(changes []change) cow.Map[served] {
	if t.first(changes) {
		return cow.Make(len(changes), func(i int) (string, served) { return changes[i].id, changes[i].served })
	}
	byID := t.byID.Edit()
	for _, c := range changes {
		if c.value == nil {
			byID.Delete(c.id)
		} else {
			byID.Set(c.id, c.served)
		}
	}
	return byID.Done()
}

// respace returns the workspaces that are not the default one.
func (t *table) respace(changes []change, spaces map[string]string) cow.Map[string] {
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

// with returns the index of the table that follows t. x may be nil.
func (x *index) with(t *table, changes []change, spaces map[string]string) *index {
	next := &index{byKey: make([]cow.Map[any], len(t.shape.keys))}
	touched := map[string]struct{}{"": {}}
	if x != nil {
		next.keysOf = maps.Clone(x.keysOf)
	}
	if len(spaces) > 0 || t.spaces.Len() > 0 {
		for _, c := range changes {
			before, _ := t.spaces.Get(c.id)
			touched[before], touched[spaces[c.id]] = struct{}{}, struct{}{}
		}
	}
	for space := range touched {
		keys := make([]cow.Map[any], len(t.shape.keys))
		for i, column := range t.shape.keys {
			keys[i] = rekey(t, x.keys(space, i), column, space, changes, spaces)
		}
		switch {
		case space == "":
			next.byKey = keys
		case next.keysOf == nil:
			next.keysOf = map[string][]cow.Map[any]{space: keys}
		default:
			next.keysOf[space] = keys
		}
	}
	return next
}

// rekey returns the entities of a workspace by one of their keys, after changes of t.
func rekey(t *table, keys cow.Map[any], by column, space string, changes []change, spaces map[string]string) cow.Map[any] {
	if keys.Len() == 0 && t.first(changes) {
		with := make([]change, 0, len(changes)) // their keys instead of their ids
		for _, c := range changes {
			if len(spaces) == 0 && space == "" || spaces[c.id] == space {
				if key := by.text(c.value); key != "" {
					with = append(with, change{key, c.served})
				}
			}
		}
		return cow.Make(len(with), func(i int) (string, any) { return with[i].id, with[i].value })
	}
	edit := keys.Edit()
	// All old keys go first: a key may move from one entity to another.
	for _, c := range changes {
		if before, _ := t.spaces.Get(c.id); before != space {
			continue
		}
		if e, ok := t.byID.Get(c.id); ok {
			if key := by.text(e.value); key != "" {
				edit.Delete(key)
			}
		}
	}
	for _, c := range changes {
		if c.value != nil && spaces[c.id] == space {
			if key := by.text(c.value); key != "" {
				edit.Set(key, c.value)
			}
		}
	}
	return edit.Done()
}

// keys returns the entities of a workspace by the i-th of the shape's keys. x may be nil.
func (x *index) keys(space string, i int) cow.Map[any] {
	switch {
	case x == nil:
	case space == "":
		return x.byKey[i]
	default:
		if keys, ok := x.keysOf[space]; ok {
			return keys[i]
		}
	}
	return cow.Map[any]{}
}

// keys returns the entities of a workspace by the i-th of the shape's keys.
func (t *table) keys(space string, i int) cow.Map[any] {
	x := t.index.Load()
	if x == nil {
		x = t.makeIndex()
	}
	return x.keys(space, i)
}

// makeIndex makes the index of a table that has none yet.
func (t *table) makeIndex() *index {
	t.indexing.Lock()
	defer t.indexing.Unlock()
	if x := t.index.Load(); x != nil {
		return x
	}
	all := make([]change, 0, t.byID.Len())
	t.byID.All(func(id string, e served) bool {
		all = append(all, change{id, e})
		return true
	})
	spaces := map[string]string{}
	t.spaces.All(func(id, space string) bool {
		spaces[id] = space
		return true
	})
	x := (*index)(nil).with(newTable(t.shape), all, spaces)
	t.index.Store(x)
	return x
}

// regroup updates the groups of entities that refer to the same one.
func (t *table) regroup(i int, by column, changes []change) cow.Map[*group] {
	type members struct {
		without []string
		with    []change
	}
	touched := map[string]*members{}
	of := func(ref string) *members {
		g := touched[ref]
		if g == nil {
			g = &members{}
			touched[ref] = g
		}
		return g
	}
	if t.first(changes) {
		sizes := map[string]int{}
		for _, c := range changes {
			if ref := by.ref(c.value); ref != "" {
				sizes[ref]++
			}
		}
		for ref, n := range sizes {
			of(ref).with = make([]change, 0, n)
		}
	}
	for _, c := range changes {
		if old, ok := t.byID.Get(c.id); ok {
			if ref := by.ref(old.value); ref != "" {
				g := of(ref)
				g.without = append(g.without, c.id)
			}
		}
		if c.value != nil {
			if ref := by.ref(c.value); ref != "" {
				g := of(ref)
				g.with = append(g.with, c)
			}
		}
	}
	if t.byRef[i].Len() == 0 {
		type made struct {
			ref   string
			group *group
		}
		groups := make([]made, 0, len(touched))
		for ref, c := range touched {
			if g := (*group)(nil).changed(t.shape, c.without, c.with); g != nil {
				groups = append(groups, made{ref, g})
			}
		}
		return cow.Make(len(groups), func(i int) (string, *group) { return groups[i].ref, groups[i].group })
	}
	edit := t.byRef[i].Edit()
	for ref, c := range touched {
		old, _ := t.byRef[i].Get(ref)
		if g := old.changed(t.shape, c.without, c.with); g != nil {
			edit.Set(ref, g)
		} else {
			edit.Delete(ref)
		}
	}
	return edit.Done()
}
