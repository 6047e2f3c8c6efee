package plan

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// A place is a scope without its consumer and group. Routes and services may have the same ids, so each level has
// its own keys.
type place struct {
	level placeLevel
	key   string
}

type placeLevel uint8

const (
	everywhere placeLevel = iota
	onService
	onRoute
	onRouteAndService
	numPlaceLevels
)

func placeOfScope(s entity.PluginScope) place {
	switch {
	case s.Route != "" && s.Service != "":
		return place{onRouteAndService, s.Route + "/" + s.Service}
	case s.Route != "":
		return place{onRoute, s.Route}
	case s.Service != "":
		return place{onService, s.Service}
	}
	return place{}
}

// placedConfigs holds the configs of one plugin at one place. It is immutable.
type placedConfigs struct {
	// base has no consumer or group. consumers and groups hold the other configs by consumer id and group id.
	base              *Instance
	consumers, groups cow.Map[*Instance]
	configNames
}

// configNames counts the claims that some configs read, and the headers that they vouch for.
type configNames struct{ claims, vouches tally }

// count adds the names of a config, or with the change -1 removes them.
func (c *configNames) count(i *Instance, change int) {
	c.claims = c.claims.with(i.claims(), change)
	c.vouches = c.vouches.with(i.Phases.Vouches, change)
}

var noConfigs = &placedConfigs{}

// scopeIndex holds the configs of one chain step in a workspace. It is immutable, and the cost of an update is
// proportional to the number of changes.
type scopeIndex struct {
	// key finds the index, and its later versions, in Plan.indexes.
	key    string
	plugin *pdk.Plugin
	// logOnly makes the step run the config with the highest precedence only if that one is log-only.
	logOnly bool

	configs cow.Map[*Instance] // by plugin id
	places  [numPlaceLevels]cow.Map[*placedConfigs]
	// logOnlyConfigs is the number of log-only configs in configs.
	logOnlyConfigs int
	// hasShadowed is set if two configs have one scope, as when one is held back, so that places lacks one of them.
	hasShadowed bool
}

func indexKey(traffic trafficKind, space, step string) string {
	return strconv.Itoa(int(traffic)) + "/" + space + "/" + step
}

// at returns the configs at a place. s may be nil.
func (s *scopeIndex) at(where place) *placedConfigs {
	if s == nil {
		return noConfigs
	}
	if found, ok := s.places[where.level].Get(where.key); ok {
		return found
	}
	return noConfigs
}

// atScope is like at, but builds no key for a level that is empty.
func (s *scopeIndex) atScope(at entity.PluginScope) *placedConfigs {
	if at.Route != "" && at.Service != "" && s.places[onRouteAndService].Len() == 0 {
		return noConfigs
	}
	return s.at(placeOfScope(at))
}

// with returns a copy of the index without the removed configs, which it must have, and with the added ones.
func (s *scopeIndex) with(removed, added []*Instance) *scopeIndex {
	next := *s
	if len(added) > 0 {
		next.plugin = added[0].Plugin
	}

	configs := s.configs.Edit()
	for _, i := range removed {
		configs.Delete(i.Entity.ID)
		if i.IsLogOnly() {
			next.logOnlyConfigs--
		}
	}
	for _, i := range added {
		configs.Set(i.Entity.ID, i)
		if i.IsLogOnly() {
			next.logOnlyConfigs++
		}
	}
	next.configs = configs.Done()

	if !s.hasShadowed {
		next.updatePlaces(removed, added)
	}
	if next.hasShadowed { // start over, so that the winner does not depend on the order of the writes
		all := next.list()
		slices.SortFunc(all, func(a, b *Instance) int { return cmp.Compare(a.Entity.ID, b.Entity.ID) })
		next.places = [numPlaceLevels]cow.Map[*placedConfigs]{}
		next.hasShadowed = false
		next.updatePlaces(nil, all)
	}
	return &next
}

func (s *scopeIndex) list() []*Instance {
	list := make([]*Instance, 0, s.configs.Len())
	for _, i := range s.configs.All {
		list = append(list, i)
	}
	return list
}

// placeEdit is the mutable form of placedConfigs.
type placeEdit struct {
	base              *Instance
	consumers, groups *cow.Edit[*Instance]
	configNames
}

// set stores a config, or with nil removes it. It reports whether the scope had one.
func (e *placeEdit) set(at entity.PluginScope, i *Instance) (had bool) {
	byID := e.consumers
	id := at.Consumer
	switch {
	case !at.IsPerConsumer():
		had = e.base != nil
		e.base = i
		return had
	case at.Consumer == "":
		byID = e.groups
		id = at.ConsumerGroup
	case at.ConsumerGroup != "":
		return false
	}

	_, had = byID.Get(id)
	if i == nil {
		byID.Delete(id)
	} else {
		byID.Set(id, i)
	}
	return had
}

// updatePlaces changes an index that is not shared yet.
func (s *scopeIndex) updatePlaces(removed, added []*Instance) {
	edits := map[place]*placeEdit{}
	editOf := func(i *Instance) *placeEdit {
		where := placeOfScope(i.Entity.Scope())
		if edits[where] == nil {
			old := s.at(where)
			edits[where] = &placeEdit{old.base, old.consumers.Edit(), old.groups.Edit(), old.configNames}
		}
		return edits[where]
	}

	for _, i := range removed {
		e := editOf(i)
		e.count(i, -1)
		e.set(i.Entity.Scope(), nil)
	}
	for _, i := range added {
		e := editOf(i)
		e.count(i, 1)
		if e.set(i.Entity.Scope(), i) {
			s.hasShadowed = true
		}
	}

	var levels [numPlaceLevels]*cow.Edit[*placedConfigs]
	for level := range levels {
		levels[level] = s.places[level].Edit()
	}
	for where, e := range edits {
		if e.base == nil && e.consumers.Len() == 0 && e.groups.Len() == 0 {
			levels[where.level].Delete(where.key)
			continue
		}
		levels[where.level].Set(where.key, &placedConfigs{e.base, e.consumers.Done(), e.groups.Done(), e.configNames})
	}
	for level, edit := range levels {
		s.places[level] = edit.Done()
	}
}

// override refers to the configs of consumers, or of groups, at one place.
type override struct {
	place

	byGroup bool
}

// configsIn returns the configs by the id of their consumer or group. s may be nil.
func (o override) configsIn(s *scopeIndex) cow.Map[*Instance] {
	if o.byGroup {
		return s.at(o.place).groups
	}
	return s.at(o.place).consumers
}

// hasOverridesLike reports whether the index has any consumer's config at the place of at or, if at has no consumer,
// any group's config there. s may be nil.
func (s *scopeIndex) hasOverridesLike(at entity.PluginScope) bool {
	return override{place: placeOfScope(at), byGroup: at.Consumer == ""}.configsIn(s).Len() > 0
}
