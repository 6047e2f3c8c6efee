package plan

import (
	"hash/maphash"

	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/literal"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// guardedPaths indexes the routes that have any guard, also a global one, by the address of their backend and by their
// router.PathLiterals. It rules out most readings without running a pattern.
type guardedPaths = cow.Map[literal.Index[guardTally]]

// noBackend is the address of the routes without a service.
const noBackend = ""

// guardTally is a multiset hash of some routes' guards: the number of routes, and the sum of their Chain.hashGuards.
type guardTally struct{ routes, sum uint64 }

// isOnlyOf reports whether all of the routes have the guards with a hash.
func (t guardTally) isOnlyOf(hash uint64) bool { return t.sum == t.routes*hash }

var guardSeed = maphash.MakeSeed()

// hashGuards hashes what hasStep compares of each guard. It returns 0 for a chain without one.
func (c *Chain) hashGuards() (sum uint64) {
	for i := range c.Steps {
		s := &c.Steps[i]
		if !s.isGuard() {
			continue
		}

		var h maphash.Hash
		h.SetSeed(guardSeed)
		maphash.WriteComparable(&h, [2]string{s.name, s.baseID()})
		for _, o := range s.overrides {
			maphash.WriteComparable(&h, o)
		}
		sum += h.Sum64()
	}
	return sum
}

// MayGuardBeyond reports whether a path, in any case, may match a route that has other guards than r, and has r's backend or none.
func (p *Plan) MayGuardBeyond(r *Route, path string) bool {
	found := make([]guardTally, 0, 4)
	for _, address := range [...]string{r.Service.Backend.Address, noBackend} {
		index, _ := p.guards.paths.Get(address)
		found = index.AppendFound(found, path)
	}
	if len(found) == 0 {
		return false
	}

	own := r.Chain.hashGuards()
	for _, tally := range found {
		if !tally.isOnlyOf(own) {
			return true
		}
	}
	return false
}

// tallyPaths adds a route to guardedPaths, or with the change -1 removes it.
func tallyPaths(paths *cow.Edit[literal.Index[guardTally]], flavor entity.Flavor, r *Route, change int) {
	for share := range r.Shares {
		hash := share.Chain.hashGuards()
		if hash == 0 {
			continue
		}
		address := noBackend
		if share.Service != nil {
			address = share.Service.Backend.Address
		}

		index, _ := paths.Get(address)
		for _, l := range router.PathLiterals(flavor, r.Entity) {
			tally := index.Get(l)
			tally.routes += uint64(change)
			tally.sum += uint64(change) * hash
			index = index.With(l, tally)
		}

		if index.IsEmpty() {
			paths.Delete(address)
		} else {
			paths.Set(address, index)
		}
	}
}
