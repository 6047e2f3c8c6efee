package router

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// maxNearest is the number of routes that a NearestSearch keeps.
const maxNearest = 10

// NearMiss is a route that almost matches a request.
type NearMiss struct {
	Route  *entity.Route
	Failed []Mismatch

	distance distance
}

// distance orders near misses. Its fields are in order of importance.
type distance struct {
	// unrelated is 1 if neither the path nor the host connects the route to the request.
	unrelated int
	failures  int
	// similarity is the number of bytes that the route's path shares with the request's.
	similarity int
	// name is the route's name or ID. It makes the order repeatable.
	name string
}

func (d distance) compare(o distance) int {
	if c := cmp.Or(d.unrelated-o.unrelated, d.failures-o.failures, o.similarity-d.similarity); c != 0 {
		return c
	}
	return strings.Compare(d.name, o.name)
}

// NearestSearch collects the routes that come closest to matching a request. It checks each route that
// it is given, and allocates only for those that it keeps.
type NearestSearch struct {
	checker

	flavor  entity.Flavor
	matched bool
	found   []NearMiss
}

// NewNearestSearch starts a search. If matched is set, because the request has a route, the search keeps
// only routes whose path matches, or would with a leading ~. End must be called before q is used again.
func (t *Table) NewNearestSearch(q *Request, matched bool) *NearestSearch {
	return &NearestSearch{checker: checker{q: q}, flavor: t.flavor, matched: matched}
}

// AddTable checks the routes of a table. filter returns whether to check a route, and a reason other than
// its conditions why it cannot match, if any. AddTable stops when more returns false.
func (s *NearestSearch) AddTable(t *Table, more func() bool, filter func(*entity.Route) (ok bool, obstacle *Mismatch)) {
	t.routes.All(func(_ string, r *compiledRoute) bool {
		if ok, obstacle := filter(r.entity); ok {
			s.add(r, obstacle)
		}
		return more()
	})
}

// AddRoute checks a route that is in no table because of obstacle.
func (s *NearestSearch) AddRoute(route *entity.Route, obstacle *Mismatch) {
	if r, err := compileRoute(s.flavor, route); err == nil {
		s.add(r, obstacle)
	} else if !s.matched { // its conditions are unknown, so it may be the intended route
		s.failed = s.failed[:0]
		s.keep(route, distance{unrelated: 1}, obstacle)
	}
}

func (s *NearestSearch) add(r *compiledRoute, obstacle *Mismatch) {
	s.check(r)
	if len(s.failed) == 0 && obstacle == nil {
		return // a candidate
	}

	var d distance
	hasHost := false
	for _, e := range r.entries {
		d.similarity = max(d.similarity, pathSimilarity(e.key, s.q.Path))
		hasHost = hasHost || e.hostKind != hostAny
	}

	wrongHost := s.hasFailed(conditionHost)
	unmarkedRegex := slices.ContainsFunc(s.failed, func(f failedCheck) bool { return f.unmarkedRegex != "" })
	if unmarkedRegex {
		d.similarity = len(s.q.Path)
	}
	if d.similarity <= len("/") && wrongHost {
		d.unrelated = 1
	}

	if s.hasFailed(conditionPath) && !unmarkedRegex {
		namesRequestHost := hasHost && !wrongHost
		nothingInCommon := d.similarity == 0 && !namesRequestHost
		if s.matched || nothingInCommon {
			return
		}
	} else {
		d.similarity++
		if s.matched && d.unrelated == 1 {
			return
		}
	}
	s.keep(r.entity, d, obstacle)
}

// keep adds a route with the mismatches in s.failed, if it is among the nearest.
func (s *NearestSearch) keep(route *entity.Route, d distance, obstacle *Mismatch) {
	d.failures = len(s.failed)
	d.name = cmp.Or(route.Name, route.ID)
	if obstacle != nil {
		d.failures++
	}

	if len(s.found) == maxNearest && d.compare(s.found[maxNearest-1].distance) >= 0 {
		return
	}

	if i := slices.IndexFunc(s.found, func(m NearMiss) bool { return m.Route.ID == route.ID }); i >= 0 { // another version of a held-back route
		if d.compare(s.found[i].distance) > 0 {
			return
		}
		s.found = slices.Delete(s.found, i, i+1)
	}

	miss := NearMiss{Route: route, distance: d}
	if obstacle != nil {
		miss.Failed = append(miss.Failed, *obstacle)
	}

	for i := range s.failed[:min(len(s.failed), maxNearest)] {
		miss.Failed = append(miss.Failed, s.failed[i].describe(route, s.q))
	}

	i, _ := slices.BinarySearchFunc(s.found, d, func(m NearMiss, d distance) int { return m.distance.compare(d) })
	s.found = slices.Insert(s.found, i, miss)
	s.found = s.found[:min(len(s.found), maxNearest)]
}

// End returns the routes found, nearest first.
func (s *NearestSearch) End() []NearMiss {
	s.q.endSearch()
	return s.found
}

// pathSimilarity returns how many bytes at the start and the end of prefix equal those of path at the
// same offsets, ignoring case. It returns 0 unless they are more than half of prefix.
func pathSimilarity(prefix, path string) int {
	n := min(len(prefix), len(path))
	head := 0
	tail := 0
	for head < n && prefix[head]|0x20 == path[head]|0x20 {
		head++
	}
	for head+tail < n && prefix[n-1-tail]|0x20 == path[n-1-tail]|0x20 {
		tail++
	}
	if 2*(head+tail) <= len(prefix) {
		return 0
	}
	return head + tail
}
