package plan

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/match/literal"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// guardedPaths indexes the routes that have any guard, also a global one, or accept only HTTPS. Its keys are the address of their
// backend, and then their router.Table.Literals. It spares most requests all readings, and most readings their searches.
type guardedPaths = cow.Map[literal.Index[*guardedHost]]

// guardedHost describes the guarded routes of one backend and host. It is immutable.
type guardedHost struct {
	total guardTallies
	paths literal.Index[guardTallies]
}

// Claim is a way in which a guarded route may concern the requests of another route.
type Claim uint8

const (
	// AnyReading is the claim of every guarded route.
	AnyReading Claim = iota
	// AsSent is that of a route that may be a keeper, or has capitals: it concerns even a request with one spelling.
	AsSent
	// AsForwarded is that of a route with a login or an access list, whose path another route may strip or rewrite into.
	AsForwarded
	numClaims
)

// guardTallies has the tally of the routes with each Claim.
type guardTallies [numClaims]guardTally

// guardTally is a multiset hash of some routes' guards: the number of routes, and the sum of their Route.guardHash.
type guardTally struct{ routes, sum uint64 }

// isOnlyOf reports whether all of the routes have the guards with a hash.
func (t guardTally) isOnlyOf(hash uint64) bool { return t.sum == t.routes*hash }

// add adds a route, or with the change -1 removes it.
func (t *guardTallies) add(claims [numClaims]bool, hash uint64, change int) {
	for c, has := range claims {
		if has {
			t[c].routes += uint64(change)
			t[c].sum += uint64(change) * hash
		}
	}
}

// OtherGuards describes the routes that have a request's host and backend, and other guards than its route. It can be reused.
type OtherGuards struct {
	hosts []*guardedHost
	own   uint64
}

// Reset empties g.
func (g *OtherGuards) Reset() {
	clear(g.hosts)
	g.hosts = g.hosts[:0]
}

// Find fills g for a route with a service.
func (g *OtherGuards) Find(p *Plan, r *Route, host string) {
	g.Reset()
	if p.guards.paths.Len() == 0 && p.guards.blocking.IsEmpty() {
		return
	}

	g.own = r.guardHash()
	index, _ := p.guards.paths.Get(r.Service.Backend.Address)
	g.hosts = index.AppendFound(g.hosts, host)
	if !p.guards.blocking.IsEmpty() {
		g.hosts = p.guards.blocking.AppendFound(g.hosts, host)
	}
}

// Have reports whether one of the routes may have a claim.
func (g *OtherGuards) Have(c Claim) bool {
	return slices.ContainsFunc(g.hosts, func(h *guardedHost) bool { return !h.total[c].isOnlyOf(g.own) })
}

// MayTake reports whether one of the routes with a claim may match a path, in any case.
func (g *OtherGuards) MayTake(c Claim, path string) bool {
	isOther := func(t guardTallies) bool { return !t[c].isOnlyOf(g.own) }
	for _, h := range g.hosts {
		if isOther(h.total) && slices.ContainsFunc(h.paths.AppendFound(make([]guardTallies, 0, 4), path), isOther) {
			return true
		}
	}
	return false
}

// claims returns those of a route, or of its share for one backend.
func (r *Route) claims() (has [numClaims]bool) {
	e := r.Entity
	isExpression := e.Expression != ""
	isRoot := len(e.Paths) == 1 && e.Paths[0] == "/"
	takesAllPaths := isRoot || (len(e.Paths) == 0 && !isExpression)
	isPattern := isExpression || slices.ContainsFunc(e.Paths, func(path string) bool { return strings.HasPrefix(path, "~") })
	hidesItsPath := r.Service == nil || (r.StripPath && r.Service.Base == "/" && !isPattern)
	mayKeep := !isRoot && !isExpression && r.Service != nil && r.Chain.hasBeyond(&Chain{}, (*Step).mayBeKept)

	has[AnyReading] = true
	has[AsSent] = mayKeep || HasCapitals(e)
	has[AsForwarded] = !takesAllPaths && !hidesItsPath && r.Chain.hasBeyond(&Chain{}, (*Step).controlsAccess)
	return has
}

// withRoute returns the index of a backend with a route of a table added, or with the change -1 removed.
func withRoute(index literal.Index[*guardedHost], table *router.Table, r *Route, change int) literal.Index[*guardedHost] {
	claims := r.claims()
	hash := r.guardHash()
	hosts, paths := table.Literals(r.Entity.ID)
	for _, host := range hosts {
		next := new(guardedHost)
		if old := index.Get(host); old != nil {
			*next = *old
		}

		next.total.add(claims, hash, change)
		for _, path := range paths {
			tallies := next.paths.Get(path)
			tallies.add(claims, hash, change)
			next.paths = next.paths.With(path, tallies)
		}

		if next.total[AnyReading].routes == 0 {
			next = nil
		}
		index = index.With(host, next)
	}
	return index
}
