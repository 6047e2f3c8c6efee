package plan

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/match/routesize"
)

// routing holds the routes for one kind of traffic.
type routing struct {
	// routeTable has the routes of proxy_listen or stream_listen.
	routeTable

	// byListener holds a table for each listener name that routes use, whether or not such a listener
	// exists. attached holds the same routes by id.
	byListener cow.Map[*routeTable]
	attached   cow.Map[*Route]
}

// routeTable is a router with its compiled routes.
type routeTable struct {
	router *router.Table
	routes routeSlots // indexed by the slot number that the router returns
	// cache is nil if there are few routes, and in the table of a listener.
	cache *matchCache
}

// noRoutes is the table of a listener that no route names.
var noRoutes = &routeTable{router: router.New("")}

// table returns the routes of a listener; nil means proxy_listen or stream_listen.
func (r *routing) table(l *Listener) *routeTable {
	if l == nil {
		return &r.routeTable
	}
	return r.listenerTable(l)
}

func (r *routing) listenerTable(l *Listener) *routeTable {
	if t, ok := r.byListener.Get(l.Entity.Name); ok {
		return t
	}
	return noRoutes
}

// tableOf returns one of the tables that have a route.
func (r *routing) tableOf(e *entity.Route) *routeTable {
	if len(e.Listeners) == 0 {
		return &r.routeTable
	}
	t, _ := r.byListener.Get(e.Listeners[0])
	return t
}

// count returns the number of routes.
func (r *routing) count() int { return r.router.Len() + r.attached.Len() }

// all yields every route.
func (r *routing) all(yield func(*Route) bool) {
	for route := range r.routeTable.all {
		if !yield(route) {
			return
		}
	}
	for _, route := range r.attached.All {
		if !yield(route) {
			return
		}
	}
}

// all yields the routes of one table.
func (t *routeTable) all(yield func(*Route) bool) {
	for _, page := range t.routes.pages {
		if page == nil {
			continue
		}
		for _, route := range page {
			if route != nil && !yield(route) {
				return
			}
		}
	}
}

// served returns the version of a route that the routers have, or nil.
func (p *Plan) served(id string) *entity.Route {
	for traffic := range numTrafficKinds {
		if r := p.routing[traffic].route(id); r != nil {
			return r.Entity
		}
	}
	return nil
}

// route returns the route with the given id, or nil if no router has it.
func (r *routing) route(id string) *Route {
	if slot, ok := r.router.Slot(id); ok {
		return r.routes.get(slot)
	}
	found, _ := r.attached.Get(id)
	return found
}

func (t *routeTable) match(q *router.Request, m *router.Match) (*Route, bool) {
	if t.cache != nil {
		return t.cache.match(t, q, m)
	}
	return t.search(q, m)
}

func (t *routeTable) search(q *router.Request, m *router.Match) (*Route, bool) {
	if !t.router.Match(q, m) {
		return nil, false
	}
	found := t.routes.get(m.Slot)
	return found, found != nil
}

// routingEdit collects changes to a routing, by the tables that they affect. Call compile and then
// apply.
type routingEdit struct {
	from   *routing
	flavor entity.Flavor
	// tables holds the changes by listener name; "" is the table of the routes without listeners.
	tables map[string]*tableEdit
	// detached lists the ids of the routes that had listeners before the edit.
	detached []string
	// dropped holds the versions of routes that the routers lose.
	dropped []*entity.Route
	// added counts the routes given to replace, and size is their maximum number.
	added, size int
}

// tableEdit holds the changes to one routeTable.
type tableEdit struct {
	from *routeTable
	// put and removed are the changes to the router.
	put     []*entity.Route
	removed []string
	// vacated lists the ids of the routes whose slots are cleared, and placed the routes that get one.
	vacated []string
	placed  []placement
	// router is the result of compile, and slots holds the slots that it gave to put.
	router *router.Table
	slots  []uint32
}

type placement struct {
	route int // index in the argument of apply
	put   int // index in put, or -1 if the router already has the route
}

var defaultTable = []string{""}

// tableNames returns the keys in routingEdit.tables of the tables that hold a route, which may be nil.
func tableNames(e *entity.Route) []string {
	switch {
	case e == nil:
		return nil
	case len(e.Listeners) == 0:
		return defaultTable
	}
	return e.Listeners
}

// edit starts an edit of at most size routes.
func (r *routing) edit(flavor entity.Flavor, size int) *routingEdit {
	return &routingEdit{from: r, flavor: flavor, size: size, tables: map[string]*tableEdit{}}
}

func (e *routingEdit) table(name string) *tableEdit {
	t := e.tables[name]
	if t != nil {
		return t
	}
	t = &tableEdit{from: &e.from.routeTable}
	if name == "" {
		t.put = make([]*entity.Route, 0, e.size)
		t.placed = make([]placement, 0, e.size)
	} else {
		var ok bool
		if t.from, ok = e.from.byListener.Get(name); !ok {
			t.from = &routeTable{router: router.New(e.flavor)}
		}
	}
	e.tables[name] = t
	return t
}

// replace sets the version of a route that is served; nil removes the route. Call it at most once for
// an id.
func (e *routingEdit) replace(id string, next *entity.Route) {
	var before *entity.Route
	if r := e.from.route(id); r != nil {
		before = r.Entity
		if len(before.Listeners) > 0 {
			e.detached = append(e.detached, id)
		}
	}
	if before != nil && before != next {
		e.dropped = append(e.dropped, before)
	}

	names := tableNames(next)
	for _, name := range tableNames(before) {
		t := e.table(name)
		t.vacated = append(t.vacated, id)
		if !slices.Contains(names, name) {
			t.removed = append(t.removed, id)
		}
	}

	for _, name := range names {
		t := e.table(name)
		at := placement{route: e.added, put: -1}
		if before != next {
			at.put = len(t.put)
			t.put = append(t.put, next)
		}
		t.placed = append(t.placed, at)
	}

	if next != nil {
		e.added++
	}
}

// combinations returns how many entries compile adds to the routers and removes from them. A removal
// takes memory too, because it copies the nodes of a tree.
func (e *routingEdit) combinations() (n int) {
	for _, r := range e.dropped {
		n += routesize.Of(r).Combinations()
	}
	seen := map[*entity.Route]bool{}
	for _, t := range e.tables {
		for _, r := range t.put {
			if !seen[r] {
				seen[r] = true
				n += routesize.Of(r).Combinations()
			}
		}
	}
	return n
}

// compile updates the routers. If it returns errors, the edit must be discarded.
func (e *routingEdit) compile() (errs []router.Error) {
	var shared router.Shared
	for _, t := range e.tables {
		t.router = t.from.router
		if len(t.put) > 0 || len(t.removed) > 0 {
			var failed []router.Error
			t.router, t.slots, failed = t.router.UpdateShared(t.put, t.removed, &shared)
			errs = append(errs, failed...)
		}
	}
	return errs
}

// apply returns the new routing. built holds the compiled form of each route that was given to replace,
// in that order.
func (e *routingEdit) apply(traffic trafficKind, built []*Route) routing {
	next := *e.from
	byListener := e.from.byListener.Edit()
	attached := e.from.attached.Edit()

	for name, edit := range e.tables {
		switch t := edit.apply(built); {
		case name == "":
			t.cache = newMatchCache(traffic, t.router)
			next.routeTable = *t
		case t.router.Len() == 0:
			byListener.Delete(name)
		default:
			byListener.Set(name, t)
		}
	}

	for _, id := range e.detached {
		attached.Delete(id)
	}

	for _, r := range built {
		if len(r.Entity.Listeners) > 0 {
			attached.Set(r.Entity.ID, r)
		}
	}

	next.byListener = byListener.Done()
	next.attached = attached.Done()
	return next
}

func (t *tableEdit) apply(built []*Route) *routeTable {
	routes := t.from.routes.edit()
	for _, id := range t.vacated {
		if slot, ok := t.from.router.Slot(id); ok {
			routes.set(slot, nil) // the slot may have been reassigned
		}
	}
	for _, at := range t.placed {
		r := built[at.route]
		if at.put >= 0 {
			routes.set(t.slots[at.put], r)
		} else if slot, ok := t.router.Slot(r.Entity.ID); ok {
			routes.set(slot, r)
		}
	}
	return &routeTable{router: t.router, routes: routes.done()}
}
