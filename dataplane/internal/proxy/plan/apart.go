package plan

import (
	"slices"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/match/literal"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// A route is apart if no other route's guards can concern its requests with one spelling, as "/shop" is beside a guarded "/admin".
// That depends on every guarded route of its backend. So that a write costs only what it changes, a route's first request decides it.

// apartRoutes has two bits for each slot of the routes of proxy_listen. Each guardIndex starts with none set.
type apartRoutes []atomic.Uint32

const (
	isDecided = 1 << iota
	isApart

	bitsPerSlot  = 2
	slotsPerWord = 32 / bitsPerSlot
	// maxApartKeys is the most hosts and paths that a route can have and be apart. It bounds the cost of deciding.
	maxApartKeys = 32
)

func newApartRoutes(slots *routeSlots) apartRoutes {
	return make(apartRoutes, len(slots.pages)*pageSize/slotsPerWord)
}

// IsApart reports whether a route with a service, which m has found for a listener, is apart. In doubt, it is not.
func (p *Plan) IsApart(l *Listener, r *Route, m *router.Match) bool {
	if l != nil || r.Chain.Rules != nil {
		return false
	}

	word := &p.guards.apart[m.Slot/slotsPerWord]
	shift := m.Slot % slotsPerWord * bitsPerSlot
	bits := word.Load() >> shift
	if bits&isDecided == 0 {
		bits = p.decideApart(m.Slot)
		word.Or(bits << shift)
	}
	return bits&isApart != 0
}

//go:noinline
func (p *Plan) decideApart(slot uint32) (bits uint32) {
	table := &p.routing[requests].routeTable
	r := table.routes.get(slot)
	if r.PathV1 || len(r.Entity.Hosts)+len(r.Entity.Paths) > maxApartKeys {
		return isDecided
	}

	own := r.guardHash()
	hosts, paths := table.router.Literals(r.Entity.ID)
	movesPath := r.StripPath || r.Service.Base != "/"
	isOther := func(t guardTallies) bool { return !t[AnyReading].isOnlyOf(own) }
	mayClaim := func(h *guardedHost) bool {
		if movesPath && !h.total[AsForwarded].isOnlyOf(own) {
			return true
		}
		return isOther(h.total) && slices.ContainsFunc(paths, func(path literal.Literal) bool { return h.paths.MayOverlap(path, isOther) })
	}

	index, _ := p.guards.paths.Get(r.Service.Backend.Address)
	for _, host := range hosts {
		if index.MayOverlap(host, mayClaim) || p.guards.blocking.MayOverlap(host, mayClaim) {
			return isDecided
		}
	}
	return isDecided | isApart
}
