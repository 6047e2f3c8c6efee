// Package takeover finds the routes that lose their own path to a broader route with the same backend, as /admin
// does to a / that has a host. It makes up requests that both routes match, and asks the data plane's router which route gets them.
// It also finds the gaps that a route leaves to such a route, as /admin for GET and POST leaves DELETE.
//
// The result depends on no plugin, and is kept. A change of one route scans the table's masks, and compares
// again only the routes that it can affect.
package takeover

import (
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

const (
	// maxRivals bounds the broader routes with which one path is compared.
	maxRivals = 8
	// maxScanned bounds the paths among which one path's rivals are sought.
	maxScanned = 20_000
)

// Backend is a service to which a route sends requests.
type Backend struct {
	entity.Backend

	Service string
}

// Served is a route with its backends. The zero value is a route that does not exist, or matches nothing.
type Served struct {
	Route    *Route
	Backends []Backend
}

// Loss says that a broader route gets requests for a route's own path.
type Loss struct {
	// Path is such a request's, and To is the ID of the broader route.
	Path, To string
	// Service is that of the losing route, and ToService that of the broader one.
	Service, ToService string
	// Tied means that the IDs of routes decide whether it gets them.
	Tied bool
	// Gap says why the losing route does not match them, and Method is set with it.
	Gap    Gap
	Method string
	// Keeper is the ID of the route whose guards may decide all the same, or "". It is usually the losing route;
	// see router.Table.MatchKeeper. KeeperService is one of its services that ToService reaches.
	Keeper, KeeperService string
	// KeeperTied means that the losing route would be the keeper if it had another ID.
	KeeperTied bool

	own, rival, keeper *path
}

// Table holds the routes of a configuration. It is safe for concurrent use, except for Update.
type Table struct {
	routes  map[string]*route
	routers map[scope]*router.Table
	// entries are sorted by compareEntries.
	entries map[scope][]entry
	// contests has the paths that have a rival or a loss.
	contests map[*path]*contest
}

// NewTable returns an empty table.
func NewTable() *Table {
	return &Table{map[string]*route{}, map[scope]*router.Table{}, map[scope][]entry{}, map[*path]*contest{}}
}

// Clone returns a copy that can be updated independently.
func (t *Table) Clone() *Table {
	out := &Table{maps.Clone(t.routes), maps.Clone(t.routers), maps.Clone(t.entries), maps.Clone(t.contests)}
	for at, entries := range t.entries {
		out.entries[at] = slices.Clone(entries)
	}
	return out
}

// Losses returns the losses of a route.
func (t *Table) Losses(id string) (losses []Loss) {
	for _, e := range t.entriesOf(id) {
		c := t.contests[e.path]
		switch {
		case c == nil:
		case losses == nil:
			losses = slices.Clip(c.losses)
		default:
			losses = append(losses, c.losses...)
		}
	}
	return losses
}

// Losers returns the sorted IDs of the routes that have a selected loss.
func (t *Table) Losers(selects func(id string, l Loss) bool) (ids []string) {
	for p, c := range t.contests {
		if slices.ContainsFunc(c.losses, func(l Loss) bool { return selects(p.route.ID, l) }) {
			ids = append(ids, p.route.ID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (t *Table) entriesOf(id string) []entry {
	if r := t.routes[id]; r != nil {
		return r.entries
	}
	return nil
}

// Update replaces routes, by ID.
func (t *Table) Update(changed map[string]Served) {
	if len(changed) > len(t.routes)/4 {
		t.replaceRoutes(changed)
		t.judgeAll()
		return
	}

	var removed, added []entry
	for id := range changed {
		removed = append(removed, t.entriesOf(id)...)
	}
	t.replaceRoutes(changed)
	for id := range changed {
		added = append(added, t.entriesOf(id)...)
	}

	for _, e := range removed {
		at := e.path.scope
		t.entries[at] = slices.DeleteFunc(t.entries[at], func(other entry) bool { return other.path == e.path })
		if len(t.entries[at]) == 0 {
			delete(t.entries, at)
		}
		delete(t.contests, e.path)
	}

	stale := map[*path]*entry{}
	for _, e := range slices.Concat(removed, added) {
		t.markAffected(&e, stale)
	}
	for _, e := range added {
		at := e.path.scope
		i, _ := slices.BinarySearchFunc(t.entries[at], e, compareEntries)
		t.entries[at] = slices.Insert(t.entries[at], i, e)
		stale[e.path] = &e
	}
	for _, e := range stale {
		t.judge(e)
	}
}

// replaceRoutes updates t.routes and t.routers.
func (t *Table) replaceRoutes(changed map[string]Served) {
	type edit struct {
		put     []*entity.Route
		removed []string
	}
	edits := map[scope]edit{}
	for id, s := range changed {
		var old *Route
		if r := t.routes[id]; r != nil {
			old = r.Route
		}
		if old == s.Route { // only its backends may differ
			continue
		}

		for _, at := range old.scopes() {
			edits[at] = edit{edits[at].put, append(edits[at].removed, id)}
		}
		for _, at := range s.Route.scopes() {
			edits[at] = edit{append(edits[at].put, &s.Route.Route), edits[at].removed}
			if t.routers[at] == nil {
				t.routers[at] = router.New(s.Route.flavor)
			}
		}
	}

	var shared router.Shared
	for at, e := range edits {
		next, _, failed := t.routers[at].UpdateShared(e.put, e.removed, &shared)
		if failed != nil { // data planes report those routes as held back
			fails := func(r *entity.Route) bool { return !router.Compiles(changed[r.ID].Route.flavor, r) }
			next, _, _ = t.routers[at].UpdateShared(slices.DeleteFunc(e.put, fails), e.removed, &shared)
		}
		t.routers[at] = next
		if next.Len() == 0 {
			delete(t.routers, at)
		}
	}

	for id, s := range changed {
		delete(t.routes, id)
		r := &route{Route: s.Route, backends: s.Backends}
		for _, at := range s.Route.scopes() {
			if table := t.routers[at]; table != nil {
				r.add(at, table.Paths(id))
			}
		}
		if len(r.entries) > 0 {
			t.routes[id] = r
		}
	}
}
