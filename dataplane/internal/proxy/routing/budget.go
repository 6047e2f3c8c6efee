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

// readingsOf is urlpath.Readings within the budget. The checks of one request often need those of the same path.
func (r *reader) readingsOf(path string) (list []string, climbs bool) {
	if len(r.lastReadings) == 0 || r.lastReadings[0] != path {
		r.lastReadings, r.lastClimbs = urlpath.Readings(path, func(bytes int) bool { return r.spend(copyPasses * bytes) })
	}
	return r.lastReadings, r.lastClimbs
}
