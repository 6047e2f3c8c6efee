package routing

import "github.com/sluice-gateway/sluice/shared/base/urlpath"

// The readings of a request may pass over its path maxPasses times, and over spareBytes more. The numbers keep a path within about
// 15 times the cost of a plain one; see BenchmarkSpellings.
const (
	maxPasses  = 64
	spareBytes = 256 << 10
	// freeSearches is how often the costliest pattern may run besides, because a plain request runs patterns too.
	freeSearches = 3
	// copyPasses is the price of a pass that makes a reading.
	copyPasses = 2
	// minBytes is the least that a step costs, and for a search no path is shorter than minSearchBytes.
	minBytes       = 64
	minSearchBytes = 160
)

// budget bounds the bytes that the readings of one request pass over, whether to make them or to route them.
type budget struct {
	spent int
	// length is that of the request's longest path, and patternPasses the highest router.Request.Passes so far.
	length, patternPasses int
}

// allow raises the limit to that of a path.
func (b *budget) allow(path string) { b.length = max(b.length, len(path)) }

func (b *budget) limit() int { return (maxPasses+freeSearches*b.patternPasses)*b.length + spareBytes }

// spend charges the budget, and reports whether the request may continue. Past the limit, it is refused.
func (r *reader) spend(bytes int) bool {
	r.budget.spent += max(bytes, minBytes)
	if r.budget.spent > r.budget.limit() && !r.x.Exited() {
		r.refuseAmbiguous()
	}
	return !r.x.Exited()
}

// spendOnSearch is spend for the router's last search.
func (r *reader) spendOnSearch() bool {
	passes := r.Query.Passes
	r.budget.patternPasses = max(r.budget.patternPasses, passes)
	if passes == 0 { // prefixes cost the same for any length
		return r.spend(minSearchBytes)
	}
	return r.spend(passes * max(len(r.Query.Path), minSearchBytes))
}

// readingsOf is urlpath.Readings within the budget. The checks of one request often need those of paths that end alike,
// such as the client's and the rewritten one. So the segments before the first odd one are set aside, unless a ".." may remove them.
func (r *reader) readingsOf(path string) (list []string, climbs bool) {
	start := 0
	if !mayHaveParentSegment(path) {
		start = firstOddSegment(path)
	}
	if len(r.lastReadings) == 0 || r.lastReadings[0] != path[start:] {
		r.lastReadings, r.lastClimbs = urlpath.Readings(path[start:], func(bytes int) bool { return r.spend(copyPasses * bytes) })
	}
	if start == 0 {
		return r.lastReadings, r.lastClimbs
	}

	list = []string{path}
	for _, end := range r.lastReadings[1:] {
		if r.spend(len(end)) {
			list = append(list, path[:start]+end)
		}
	}
	return list, false
}

// firstOddSegment returns the position of the slash before the first segment that a backend may read differently, or of the last slash.
func firstOddSegment(path string) (start int) {
	for i := range len(path) {
		switch c := path[i]; {
		case c == ';', c == '%', c == '\\', i == start+1 && (c == '/' || c == '.'):
			return start
		case c == '/':
			start = i
		}
	}
	return start
}
