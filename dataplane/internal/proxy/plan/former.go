package plan

import (
	"cmp"
	"container/list"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

const (
	// formerLife is how long after its write a matcher is kept.
	formerLife = 4 * time.Minute
	// maxFormerSize bounds the matchers in units of about 300 bytes, such as one host and path of a route. That is
	// room for 10,000 routes with 20,000 hosts. Beyond it, the oldest go first.
	maxFormerSize = 50_000
	// maxFormerVersions bounds the matchers of one route.
	maxFormerVersions = 16
)

// Former holds the matchers of the routes and server names that recent writes have removed or changed. A request
// without a route, or a failed handshake, is counted for the one that it would have taken. Former refers to no plan
// and no entity, and is safe for concurrent use.
type Former struct {
	// index is nil while there are no matchers.
	index atomic.Pointer[formerIndex]

	// mu guards the fields below, and serializes changes of index.
	mu sync.Mutex
	// queue holds each *matcher, the oldest first. size is the sum of their sizes.
	queue    list.List
	size     int
	sequence uint64
}

// formerIndex finds matchers. It is immutable.
type formerIndex struct {
	routers map[formerPort]*router.Table
	// routes is by the ID that a matcher has in the routers, and names by lower-case server name.
	routes, names cow.Map[*matcher]
	// versions has the matchers of each route by its ID, the oldest first.
	versions cow.Map[[]*matcher]
}

// formerPort is where a route was served. The number is 0 for proxy_listen and stream_listen.
type formerPort struct {
	traffic trafficKind
	number  uint16
}

// matcher is a former version of a route, or a server name whose certificate has changed.
type matcher struct {
	// origin has no counts.
	origin  Loss
	written time.Time
	size    int
	// conditions, ports and reason are set for a route.
	conditions *entity.Route
	ports      []formerPort
	reason     string
	// alone is a router with only this matcher. It is nil unless the route had an older one.
	alone *router.Table
	// counts is nil until the matcher has had a request.
	counts atomic.Pointer[lossCounts]

	// place and listed are guarded by Former.mu. listed means that Losses has returned the matcher.
	place  *list.Element
	listed bool
}

// Former returns what the writes of the last minutes have taken away.
func (p *Plan) Former() *Former { return p.former }

// formerEdit collects the changes of a formerIndex. Former.mu must be held until done returns.
type formerEdit struct {
	f             *Former
	routers       map[formerPort]*router.Table
	routes, names *cow.Edit[*matcher]
	versions      *cow.Edit[[]*matcher]
	added         []*matcher
	removed       map[formerPort][]string
}

// edit starts with the removal of the expired matchers.
func (f *Former) edit() *formerEdit {
	from := cmp.Or(f.index.Load(), &formerIndex{})
	e := &formerEdit{
		f:        f,
		routers:  map[formerPort]*router.Table{},
		routes:   from.routes.Edit(),
		names:    from.names.Edit(),
		versions: from.versions.Edit(),
		removed:  map[formerPort][]string{},
	}
	maps.Copy(e.routers, from.routers)

	for f.queue.Len() > 0 && time.Since(f.oldest().written) > formerLife {
		e.remove(f.oldest())
	}
	return e
}

func (f *Former) oldest() *matcher { return f.queue.Front().Value.(*matcher) }

func (e *formerEdit) versionsOf(route string) []*matcher {
	versions, _ := e.versions.Get(route)
	return versions
}

func (e *formerEdit) add(m *matcher) {
	f := e.f
	if m.size > maxFormerSize {
		return
	}
	for f.size+m.size > maxFormerSize {
		e.remove(f.oldest())
	}

	m.written = time.Now()
	m.place = f.queue.PushBack(m)
	f.size += m.size
	if m.conditions == nil {
		e.names.Set(m.origin.Name, m)
		return
	}

	e.versions.Set(m.origin.Route, append(slices.Clip(e.versionsOf(m.origin.Route)), m))
	e.routes.Set(m.conditions.ID, m)
	e.added = append(e.added, m)
}

func (e *formerEdit) remove(m *matcher) {
	f := e.f
	f.queue.Remove(m.place)
	f.size -= m.size
	m.place = nil
	if m.conditions == nil {
		e.names.Delete(m.origin.Name)
		return
	}

	id := m.origin.Route
	others := slices.DeleteFunc(slices.Clone(e.versionsOf(id)), func(other *matcher) bool { return other == m })
	e.versions.Set(id, others)
	if len(others) == 0 {
		e.versions.Delete(id)
	}

	e.routes.Delete(m.conditions.ID)
	for _, port := range m.ports {
		e.removed[port] = append(e.removed[port], m.conditions.ID)
	}
}

// done publishes the changes. flavor is needed only if routes were added.
func (e *formerEdit) done(flavor entity.Flavor) {
	if e.f.queue.Len() == 0 {
		e.f.index.Store(nil)
		return
	}

	put := map[formerPort][]*entity.Route{}
	for _, m := range e.added {
		if m.place == nil { // the same write has needed its room
			continue
		}
		for _, port := range m.ports {
			put[port] = append(put[port], m.conditions)
			if e.routers[port] == nil {
				e.routers[port] = router.New(flavor)
			}
		}
	}

	var shared router.Shared
	for port, table := range e.routers {
		if len(put[port])+len(e.removed[port]) == 0 {
			continue
		}

		next, _, _ := table.UpdateShared(put[port], e.removed[port], &shared) // the routes have compiled before
		e.routers[port] = next
		if next == nil || next.Len() == 0 {
			delete(e.routers, port)
		}
	}
	e.f.index.Store(&formerIndex{routers: e.routers, routes: e.routes.Done(), names: e.names.Done(), versions: e.versions.Done()})
}

// rememberFormer gives Former what the old plan served and p does not.
func (n *buildState) rememberFormer(p *Plan) {
	f := p.former
	f.mu.Lock()
	defer f.mu.Unlock()

	e := f.edit()
	n.rememberRoutes(p, e)
	n.rememberNames(p, e)
	e.done(n.b.options.Flavor)
}

// replacedIDs yields the IDs of the old plan's entities of a kind that the update may have changed.
func (n *buildState) replacedIDs(kind string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if t := n.old.tables[kind]; n.full && t != nil {
			t.byID.All(func(id string, _ any) bool { return yield(id) })
			return
		}
		for _, c := range n.changes[kind] {
			if !yield(c.id) {
				return
			}
		}
	}
}
