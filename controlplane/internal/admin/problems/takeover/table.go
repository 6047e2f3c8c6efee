// Package takeover finds the routes that lose their own path to a broader route with the same backend, as /admin
// does to a / that has a host. It makes up requests that both routes match, and ranks all routes for them as the router does.
// It also finds the gaps that a route leaves to such a route, as /admin for GET and POST leaves DELETE.
//
// The result depends on no plugin, and is kept. A change of one route scans the table's masks, and compares
// again only the routes that it can affect.
package takeover

import (
	"maps"
	"slices"
	"sort"

	"github.com/sluice-gateway/sluice/shared/entity"
)

const (
	// maxRivals bounds the broader routes with which one route is compared.
	maxRivals = 8
	// maxScanned bounds the paths among which one path's rivals are sought.
	maxScanned = 20_000
)

// Backend is a service to which a route sends requests.
type Backend struct {
	entity.Backend

	Service string
}

func (b Backend) reaches(other Backend) bool { return b.Reaches(other.Backend) }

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

	own, rival *path
}

// contest is the result for a route that has broader rivals.
type contest struct {
	losses []Loss
	// involved are the IDs of the rivals, and of the routes that take requests ahead of them.
	involved []string
}

// pathStart is a workspace, and a text with which request paths begin.
type pathStart struct{ workspace, text string }

func (e *entry) start() pathStart { return pathStart{e.path.route.workspace, e.path.start} }

// Table holds the routes of a configuration. It is safe for concurrent use, except for Update.
type Table struct {
	routes map[string]Served
	// entries are sorted by compareEntries, for each workspace.
	entries map[string][]entry
	// starts has the same entries, by the start of their paths.
	starts   map[pathStart][]entry
	contests map[string]contest
}

// NewTable returns an empty table.
func NewTable() *Table {
	return &Table{routes: map[string]Served{}, entries: map[string][]entry{}, starts: map[pathStart][]entry{}, contests: map[string]contest{}}
}

// Clone returns a copy that can be updated independently.
func (t *Table) Clone() *Table {
	out := &Table{routes: maps.Clone(t.routes), entries: maps.Clone(t.entries), starts: maps.Clone(t.starts), contests: maps.Clone(t.contests)}
	for workspace, entries := range t.entries {
		out.entries[workspace] = slices.Clone(entries)
	}
	for key, entries := range t.starts {
		out.starts[key] = slices.Clone(entries)
	}
	return out
}

// Losses returns the losses of a route.
func (t *Table) Losses(id string) []Loss { return t.contests[id].losses }

// Losers returns the sorted IDs of the routes that have a selected loss.
func (t *Table) Losers(selects func(id string, l Loss) bool) (ids []string) {
	for id, c := range t.contests {
		if slices.ContainsFunc(c.losses, func(l Loss) bool { return selects(id, l) }) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Update replaces routes, by ID.
func (t *Table) Update(changed map[string]Served) {
	if len(changed) > len(t.routes)/4 {
		t.rebuild(changed)
		return
	}

	stale := map[string]bool{}
	for id, s := range changed {
		for _, old := range t.routes[id].entries() {
			t.markGaps(&old, stale)
		}
		t.replace(id, s)
		stale[id] = true
	}
	for id, c := range t.contests {
		if slices.ContainsFunc(c.involved, func(other string) bool { _, isChanged := changed[other]; return isChanged }) {
			stale[id] = true
		}
	}
	for _, s := range changed {
		for _, e := range s.entries() {
			t.markOutranked(&e, stale)
			t.markGaps(&e, stale)
		}
	}

	for id := range stale {
		t.judge(id)
	}
}

func (s Served) entries() (list []entry) {
	if s.Route == nil {
		return nil
	}
	for _, p := range s.Route.paths {
		list = append(list, newEntry(p, s.Backends))
	}
	return list
}

func (t *Table) rebuild(changed map[string]Served) {
	maps.Copy(t.routes, changed)
	maps.DeleteFunc(t.routes, func(_ string, s Served) bool { return s.Route == nil })
	clear(t.entries)
	clear(t.starts)
	clear(t.contests)

	for _, s := range t.routes {
		t.entries[s.Route.workspace] = append(t.entries[s.Route.workspace], s.entries()...)
	}
	for _, entries := range t.entries {
		slices.SortFunc(entries, compareEntries)
		for _, e := range entries {
			t.starts[e.start()] = append(t.starts[e.start()], e)
		}
	}
	for id := range t.routes {
		t.judge(id)
	}
}

// replace updates the entries of one route.
func (t *Table) replace(id string, s Served) {
	if old := t.routes[id].Route; old != nil {
		entries := t.entries[old.workspace]
		for _, p := range old.paths {
			i, _ := slices.BinarySearchFunc(entries, entry{rank: p.rank, path: p}, compareEntries)
			entries = slices.Delete(entries, i, i+1)

			key := pathStart{old.workspace, p.start}
			t.starts[key] = slices.DeleteFunc(t.starts[key], func(e entry) bool { return e.path == p })
			if len(t.starts[key]) == 0 {
				delete(t.starts, key)
			}
		}
		t.entries[old.workspace] = entries
		if len(entries) == 0 {
			delete(t.entries, old.workspace)
		}
		delete(t.routes, id)
	}

	if s.Route != nil {
		t.routes[id] = s
	}
	for _, e := range s.entries() {
		entries := t.entries[s.Route.workspace]
		i, _ := slices.BinarySearchFunc(entries, e, compareEntries)
		t.entries[s.Route.workspace] = slices.Insert(entries, i, e)
		t.starts[e.start()] = append(t.starts[e.start()], e)
	}
}

// rankBounds returns the entries of a workspace, and the part of them that has the rank of e.
func (t *Table) rankBounds(e *entry) (entries []entry, start, end int) {
	entries = t.entries[e.path.route.workspace]
	start = sort.Search(len(entries), func(i int) bool { return entries[i].rank <= e.rank })
	end = sort.Search(len(entries), func(i int) bool { return entries[i].rank < e.rank })
	return entries, start, end
}

// markOutranked adds the routes of which e may be a rival, or whose requests it may take ahead of their rivals.
func (t *Table) markOutranked(e *entry, stale map[string]bool) {
	entries, start, end := t.rankBounds(e)
	if e.isOrderedByLength() {
		start = end
	}

	hasContests := len(t.contests) > 0
	for i := start; i < len(entries); i++ {
		own := &entries[i]
		sharesBackend := e.backends&own.backends != 0
		if !e.mayMatch(own) || (!sharesBackend && !hasContests) {
			continue
		}

		id := own.path.route.id
		_, isContested := t.contests[id]
		mayChangeOutcome := isContested && e.path.matchesPath(own.path.sample)
		if mayChangeOutcome || (sharesBackend && t.compare(own, e, &contest{})) {
			stale[id] = true
		}
	}
}
