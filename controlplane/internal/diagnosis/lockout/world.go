package lockout

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// snapshot is a transaction, with what the worlds before and after a change can share of it.
type snapshot struct {
	tx      store.Tx
	plugins *pluginset.Set
	outline Outline
	// err is the first failed read. All results are void if it is set.
	err error

	// cache holds what was read about the current consumer.
	cache   map[cacheKey]any
	indexes map[link]bool
	configs map[string]*config
	// rosters is nil until the callers are known. ownRosters has its results, which spares its lock.
	rosters    *rosters
	ownRosters map[*entity.Def]roster
}

// cacheKey has the field "id" for an entity itself. use tells the forms of one link apart.
type cacheKey struct {
	link

	use uint8
}

const (
	asEntities uint8 = iota
	asCredentials
	asConfigs
)

func newSnapshot(tx store.Tx, plugins *pluginset.Set, outline Outline, shared *rosters) *snapshot {
	return &snapshot{
		tx:         tx,
		plugins:    plugins,
		outline:    outline,
		cache:      map[cacheKey]any{},
		indexes:    map[link]bool{},
		configs:    map[string]*config{},
		rosters:    shared,
		ownRosters: map[*entity.Def]roster{},
	}
}

// maxCached bounds snapshot.cache between two consumers.
const maxCached = 256

func (s *snapshot) trimCache() {
	if len(s.cache) > maxCached {
		clear(s.cache)
	}
}

func (s *snapshot) fail(err error) {
	if !errors.Is(err, store.ErrNotFound) {
		s.err = cmp.Or(s.err, err)
	}
}

// hasIndex is false if no entity has ever had a value in a field, which saves a search for each consumer.
func (s *snapshot) hasIndex(kind, field string) bool {
	key := link{kind: kind, field: field}
	exists, isKnown := s.indexes[key]
	if !isKnown {
		name := kind + "." + field
		exists = slices.Contains(s.tx.MultiIndexes(name), name)
		s.indexes[key] = exists
	}
	return exists
}

func (s *snapshot) scan(l link) (ids []string) {
	if l.kind == kindPlugins && !l.isOfCaller() { // a service may also have a config for each consumer
		return slices.Clone(s.outline.Plugins[l.parent])
	}
	if !s.hasIndex(l.kind, l.field) {
		return nil
	}

	s.fail(s.tx.Scan(l.kind+"."+l.field, l.parent, "", math.MaxInt, func(id string) bool {
		ids = append(ids, id)
		return true
	}))
	return ids
}

// world is the stored configuration with a change on top, which may be empty.
type world struct {
	*snapshot

	change *change
	// own is like snapshot.cache, for what the change touches.
	own    map[cacheKey]any
	routes map[string]*route
}

func newWorld(s *snapshot, c *change) *world {
	return &world{snapshot: s, change: c, own: map[cacheKey]any{}, routes: map[string]*route{}}
}

// get returns the body of an entity, or nil.
func (w *world) get(kind, id string) []byte {
	if body, isChanged := w.change.bodies[ref{kind, id}]; isChanged || id == "" {
		return body
	}
	body, err := w.tx.Get(kind, id)
	w.fail(err)
	return body
}

// children returns the sorted IDs of a link.
func (w *world) children(l link) []string {
	ids := w.scan(l)
	written, isChanged := w.change.links[l]
	if !isChanged {
		return ids
	}

	ids = slices.DeleteFunc(ids, func(id string) bool { return w.isChanged(l.kind, id) })
	ids = append(ids, written...)
	slices.Sort(ids)
	return ids
}

func (w *world) isChanged(kind, id string) bool {
	_, isChanged := w.change.bodies[ref{kind, id}]
	return isChanged
}

// cached returns what read returns, which may depend only on the entities of the key.
func cached[T any](w *world, key cacheKey, read func() T) T {
	cache := w.cache
	_, isChanged := w.change.links[key.link]
	if isChanged || (key.field == "id" && w.isChanged(key.kind, key.parent)) {
		cache = w.own
	}

	value, isKnown := cache[key]
	if !isKnown {
		value = read()
		cache[key] = value
	}
	typed, _ := value.(T) // nil is no T if that is an interface
	return typed
}

func (w *world) trimCache() {
	w.snapshot.trimCache()
	if len(w.own) > maxCached {
		clear(w.own)
	}
}

// decode reports whether an entity exists.
func (w *world) decode(kind, id string, into any) bool {
	body := w.get(kind, id)
	if body == nil {
		return false
	}
	if err := json.Unmarshal(body, into); err != nil {
		w.fail(fmt.Errorf("decode %s %s: %w", kind, id, err))
	}
	return true
}

// view is the pdk.View of one workspace of a world.
type view struct {
	*world

	workspace string
}

// ByID implements pdk.View.
func (v *view) ByID(def *entity.Def, id string) any {
	return cached(v.world, cacheKey{link: link{def.Kind(), "id", id}}, func() any { return v.read(def, id) })
}

func (v *view) read(def *entity.Def, id string) any {
	if def == entity.Consumers {
		return v.readConsumer(id)
	}

	e := def.New()
	if !v.decode(def.Kind(), id, e) {
		return nil
	}
	return e
}

// readConsumer decodes only what identifies a consumer, because a route can have very many.
func (v *view) readConsumer(id string) any {
	body := v.get(kindConsumers, id)
	if body == nil {
		return nil
	}

	c := &entity.Consumer{ID: id}
	for name, value := range gjson.ParseBytes(body).ForEach {
		switch name.Str {
		case "username":
			c.Username = value.Str
		case "custom_id":
			c.CustomID = value.Str
		case schema.WorkspaceID:
			c.WorkspaceID = value.Str
		}
	}
	return c
}

// ByKey implements pdk.View. Of the entities that the change writes, it finds only consumers by their username.
func (v *view) ByKey(def *entity.Def, field, value string) any {
	if id, isWritten := v.change.usernames[[2]string{v.workspace, value}]; isWritten && def == entity.Consumers && field == "username" {
		return v.ByID(def, id)
	}

	id, err := catalog.LookupUnique(v.tx, def.Schema, def.Schema.Field(field), v.workspace, value)
	v.fail(err)
	if err != nil || v.isChanged(def.Kind(), id) {
		return nil
	}
	return v.ByID(def, id)
}

// ByForeign implements pdk.View.
func (v *view) ByForeign(def *entity.Def, field, id string) []any {
	l := link{def.Kind(), field, id}
	if _, isChanged := v.change.links[l]; !isChanged {
		if all := v.rosterOf(def, l); all != nil {
			return all[parseID(id)]
		}
	}

	return cached(v.world, cacheKey{link: l}, func() (list []any) {
		for _, child := range v.children(l) {
			if e := v.read(def, child); e != nil {
				list = append(list, e)
			}
		}
		return list
	})
}

// ConsumerGroups implements pdk.View.
func (v *view) ConsumerGroups(consumer string) (groups []*entity.ConsumerGroup) {
	for _, member := range v.ByForeign(entity.GroupMembers, fieldConsumer, consumer) {
		id := entity.RefID(member.(*entity.GroupMember).ConsumerGroup)
		if g, exists := v.ByID(entity.ConsumerGroups, id).(*entity.ConsumerGroup); exists {
			groups = append(groups, g)
		}
	}
	slices.SortFunc(groups, func(a, b *entity.ConsumerGroup) int { return strings.Compare(a.Name, b.Name) })
	return groups
}

// consumer returns nil if there is no such consumer.
func (v *view) consumer(id string) *entity.Consumer {
	c, _ := v.ByID(entity.Consumers, id).(*entity.Consumer)
	return c
}
