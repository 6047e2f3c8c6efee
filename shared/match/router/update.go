package router

import (
	"cmp"
	"encoding/binary"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// Error describes why a route cannot be compiled.
type Error struct {
	RouteID, Name string
	// Field is a path such as "paths.1"; indexes start at 1.
	Field   string
	Message string
}

// Update returns a new table without the removed routes and with the routes in put, which replace those
// with the same ID. Each error names a route and field that cannot be compiled; t remains usable. Each
// affected node is copied once per update. slots holds the slots of the routes in put; see Slot.
func (t *Table) Update(put []*entity.Route, removed []string) (_ *Table, slots []uint32, _ []Error) {
	return t.UpdateShared(put, removed, &Shared{})
}

// UpdateShared is Update for one of several tables that get the same routes.
func (t *Table) UpdateShared(put []*entity.Route, removed []string, shared *Shared) (_ *Table, slots []uint32, _ []Error) {
	next := editor{
		flavor:     t.flavor,
		exact:      t.exact.Edit(),
		suffixes:   t.suffixes.Edit(),
		prefixes:   t.prefixes.Edit(),
		any:        t.any,
		routes:     t.routes.Edit(),
		slots:      t.slots,
		free:       slices.Clone(t.free),
		owner:      &owner{},
		suffixDots: t.suffixDots,
		prefixDots: t.prefixDots,
		slashes:    t.slashes,
	}
	if next.flavor == "" {
		next.flavor = entity.TraditionalCompatible
	}

	var errs []Error
	for _, id := range removed {
		next.remove(id)
	}

	results := compileAll(next.flavor, put, shared)
	for i := range results {
		if err := results[i].err; err != nil {
			errs = append(errs, *err)
		}
	}
	if len(errs) > 0 {
		return nil, nil, errs
	}

	slots = make([]uint32, len(put))
	if next.routes.Len() == 0 {
		next.bulkLoad(put, results, slots)
		put = nil
	}
	for i, r := range put {
		next.remove(r.ID)
		slots[i] = next.assignSlot(results[i].route)
		next.routes.Set(r.ID, results[i].route)
		next.insertRoute(results[i].route)
	}

	for _, list := range next.dirty {
		slices.SortStableFunc(list.entries, (*entry).compare)
		list.dirty = false
	}

	return &Table{
		flavor:     next.flavor,
		exact:      next.exact.Done(),
		suffixes:   next.suffixes.Done(),
		prefixes:   next.prefixes.Done(),
		any:        next.any,
		routes:     next.routes.Done(),
		slots:      next.slots,
		free:       next.free,
		suffixDots: next.suffixDots,
		prefixDots: next.prefixDots,
		slashes:    next.slashes,
		depth:      next.slashes.highest(),
	}, slots, nil
}

// bulkLoad adds routes to an empty table. The last route with a given ID wins.
func (e *editor) bulkLoad(put []*entity.Route, results []compileResult, slots []uint32) {
	for i := range results {
		slots[i] = e.assignSlot(results[i].route)
	}
	var work sync.WaitGroup
	work.Go(func() {
		e.routes = cow.Make(len(put), func(i int) (string, *compiledRoute) { return put[i].ID, results[i].route }).Edit()
	})
	e.buildTrees(results)
	work.Wait()
	if e.routes.Len() == len(put) {
		return
	}
	for i, r := range put {
		if c, _ := e.routes.Get(r.ID); c != results[i].route {
			e.removeRoute(results[i].route)
		}
	}
}

// compileResult is a compiled route or its error.
type compileResult struct {
	route *compiledRoute
	err   *Error
}

// batchSize is the number of routes that a goroutine compiles at a time.
const batchSize = 256

// compileAll compiles routes, in parallel when there are many.
func compileAll(flavor entity.Flavor, routes []*entity.Route, shared *Shared) []compileResult {
	out := make([]compileResult, len(routes))
	var next atomic.Int64
	var work sync.WaitGroup

	worker := func() {
		for {
			from := int(next.Add(batchSize)) - batchSize
			if from >= len(routes) {
				return
			}
			for i := from; i < min(from+batchSize, len(routes)); i++ {
				out[i] = shared.compile(flavor, routes[i])
			}
		}
	}

	for range min(runtime.GOMAXPROCS(0)-1, len(routes)/batchSize) {
		work.Go(worker)
	}

	worker()
	work.Wait()
	return out
}

// owner is a copy-on-write token. An editor tags the nodes that it creates with its owner, and may
// modify only those. The type has a nonzero size because pointers to zero-size values may be equal.
type owner struct{ _ byte }

// editor builds a new table from an existing one by copy-on-write.
type editor struct {
	flavor                    entity.Flavor
	exact, suffixes, prefixes *cow.Edit[*tree]
	any                       *tree
	routes                    *cow.Edit[*compiledRoute]
	owner                     *owner
	slots                     uint32
	free                      []uint32
	suffixDots, prefixDots    histogram
	slashes                   histogram
	// dirty holds the lists to sort at the end of the update.
	dirty []*entryList
}

// assignSlot allocates a slot for a route.
func (e *editor) assignSlot(c *compiledRoute) uint32 {
	slot := e.slots
	if n := len(e.free); n > 0 {
		slot = e.free[n-1]
		e.free = e.free[:n-1]
	} else {
		e.slots++
	}
	for _, p := range c.entries {
		p.slot = slot
	}
	c.slot = slot
	return slot
}

// insertRoute inserts a route's entries into the trees.
func (e *editor) insertRoute(c *compiledRoute) {
	for _, p := range c.entries {
		*e.slashes.bucket(strings.Count(p.key, "/"))++
		e.updateTree(p, func(t *tree) *tree {
			t = t.mutable(e)
			t.insert(p.key, p, e)
			return t
		})
	}
}

// buildTrees bulk-loads the entries of routes into empty trees.
func (e *editor) buildTrees(results []compileResult) {
	type host struct {
		kind hostKind
		name string
	}

	byHost := map[host][]*entry{}
	for i := range results {
		for _, p := range results[i].route.entries {
			*e.slashes.bucket(strings.Count(p.key, "/"))++
			h := host{p.hostKind, p.host}
			byHost[h] = append(byHost[h], p)
		}
	}

	for _, entries := range byHost {
		sortByKey(entries)
		e.updateTree(entries[0], func(t *tree) *tree {
			t = t.mutable(e)
			t.build(entries, 0, e)
			return t
		})
	}
}

// sortByKey sorts entries by key. It compares copies of the first eight bytes after the keys' common
// prefix, because reading the keys of a large configuration costs two cache misses each.
func sortByKey(entries []*entry) {
	if len(entries) < 2 {
		return
	}

	common := entries[0].key
	for _, p := range entries {
		common = common[:commonPrefixLen(common, p.key)]
	}

	type item struct {
		head  uint64
		entry *entry
	}

	items := make([]item, len(entries))
	for i, p := range entries {
		var head [8]byte
		copy(head[:], p.key[len(common):])
		items[i] = item{binary.BigEndian.Uint64(head[:]), p}
	}

	slices.SortFunc(items, func(a, b item) int {
		if a.head != b.head {
			return cmp.Compare(a.head, b.head)
		}
		return strings.Compare(a.entry.key, b.entry.key)
	})

	for i := range items {
		entries[i] = items[i].entry
	}
}

func (e *editor) remove(id string) {
	c, ok := e.routes.Get(id)
	if !ok {
		return
	}
	e.routes.Delete(id)
	e.removeRoute(c)
}

// removeRoute removes a route's entries from the trees and frees its slot.
func (e *editor) removeRoute(c *compiledRoute) {
	e.free = append(e.free, c.slot)
	for _, p := range c.entries {
		*e.slashes.bucket(strings.Count(p.key, "/"))--
		e.updateTree(p, func(t *tree) *tree {
			if t == nil {
				return nil
			}
			t = t.mutable(e)
			if !t.remove(p.key, p, e) {
				return nil
			}
			return t
		})
	}
}

// updateTree applies fn to the tree for the entry's host.
func (e *editor) updateTree(p *entry, fn func(t *tree) *tree) {
	trees := e.exact
	dots := new(int32)
	switch p.hostKind {
	case hostAny:
		e.any = fn(e.any)
		return
	case hostSuffix:
		trees = e.suffixes
		dots = e.suffixDots.bucket(strings.Count(p.host, "."))
	case hostPrefix:
		trees = e.prefixes
		dots = e.prefixDots.bucket(strings.Count(p.host, "."))
	}

	old, was := trees.Get(p.host)
	switch t := fn(old); {
	case t != nil && t != old:
		trees.Set(p.host, t)
		if !was {
			*dots++
		}
	case t == nil && was:
		trees.Delete(p.host)
		*dots--
	}
}
