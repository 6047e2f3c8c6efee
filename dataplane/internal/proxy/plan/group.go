package plan

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/base/cow"
)

// group holds the entities that refer to the same parent, sorted by id. A small group is a slice. A
// large one, such as the routes of a service, is a copy-on-write map, so that the cost of a change does
// not depend on its size; its slice is built on demand. A group is immutable and never empty.
type group struct {
	list  []any     // set for a small group
	large *groupMap // set for a large group
}

// groupMap holds the entities of a large group.
type groupMap struct {
	byID cow.Map[any]
	list atomic.Pointer[[]any] // built on first use
}

// largeGroupSize is the size at which a group becomes a map.
const largeGroupSize = 128

// all returns the entities. The list must not be changed.
func (g *group) all() []any {
	switch {
	case g == nil:
		return nil
	case g.large == nil:
		return g.list
	}
	if list := g.large.list.Load(); list != nil {
		return *list
	}
	list := sortedEntities(g.large.byID)
	g.large.list.Store(&list)
	return list
}

func sortedEntities(byID cow.Map[any]) []any {
	members := make([]change, 0, byID.Len())
	for id, v := range byID.All {
		members = append(members, change{id, v})
	}
	return sortByID(members)
}

// sortByID sorts members and returns their entities.
func sortByID(members []change) []any {
	slices.SortFunc(members, func(a, b change) int { return strings.Compare(a.id, b.id) })
	list := make([]any, len(members))
	for i := range members {
		list[i] = members[i].value
	}
	return list
}

// update returns a copy of the group without the removed ids and with the added entities. It returns
// nil if the result is empty. g may be nil. It takes ownership of added.
func (g *group) update(s *tableSchema, removed []string, added []change) *group {
	if g != nil && g.large != nil {
		edit := g.large.byID.Edit()
		for _, id := range removed {
			edit.Delete(id)
		}
		for _, c := range added {
			edit.Set(c.id, c.value)
		}

		byID := edit.Done()
		switch {
		case byID.Len() >= largeGroupSize/2:
			return &group{large: &groupMap{byID: byID}}
		case byID.Len() == 0:
			return nil
		}
		return &group{list: sortedEntities(byID)}
	}

	members := slices.Grow(added, len(g.all()))
	for _, v := range g.all() {
		if id := s.id.text(v); !slices.Contains(removed, id) {
			members = append(members, change{id, v})
		}
	}

	switch {
	case len(members) == 0:
		return nil
	case len(members) < largeGroupSize:
		return &group{list: sortByID(members)}
	}
	byID := cow.Make(len(members), func(i int) (string, any) { return members[i].id, members[i].value })
	return &group{large: &groupMap{byID: byID}}
}
