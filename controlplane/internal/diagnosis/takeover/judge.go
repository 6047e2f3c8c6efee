package takeover

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/match/router"
)

// contest is the result for a path. A rival is a broader path to the same backend that outranks it or ties with it.
type contest struct {
	losses []Loss
	// requests are those that the rivals match. With cutoff, they tell which changes of other routes cannot matter.
	requests []request
	// cutoff is the entry at which maxRivals ended the search, or nil.
	cutoff *entry
}

// judgeAll rebuilds t.entries and t.contests.
func (t *Table) judgeAll() {
	clear(t.entries)
	clear(t.contests)
	for _, r := range t.routes {
		for _, e := range r.entries {
			t.entries[e.path.scope] = append(t.entries[e.path.scope], e)
		}
	}

	for _, entries := range t.entries {
		slices.SortFunc(entries, compareEntries)
		for i := range entries {
			t.judge(&entries[i])
		}
	}
}

// judge finds the losses of a path.
func (t *Table) judge(own *entry) {
	var c contest
	var rivals []*route
	entries := t.entries[own.path.scope]
	lowest := own.lowestRival()
	hasOnlyPaths := own.path.route.hasOnlyPaths()
	for i := range min(len(entries), maxScanned) {
		other := &entries[i]
		if other.rank < lowest {
			break
		}
		if !other.mayMatch(own) || other.backends&own.backends == 0 {
			continue
		}
		if hasOnlyPaths && other.text == own.text {
			continue // an exception, of which a catch-all route can have one for each host
		}

		isKnown := slices.Contains(rivals, other.path.route)
		if !isKnown && len(rivals) == maxRivals {
			c.cutoff = new(*other)
			break
		}
		isRival := t.compare(own.path, other.path, &c, len(c.losses) == 0) // keepers hardly depend on the rival
		if isRival && !isKnown {
			rivals = append(rivals, other.path.route)
		}
	}

	if own.mayHaveGaps {
		t.judgeGaps(own.path, &c)
	}
	if len(rivals)+len(c.losses) == 0 {
		delete(t.contests, own.path)
	} else {
		t.contests[own.path] = new(c)
	}
}

// compare reports whether other is a rival of own, and adds the outcome to c. It stops at the first lost request,
// unless it triesAll: other methods and hosts can have other keepers.
func (t *Table) compare(own, other *path, c *contest, triesAll bool) (isRival bool) {
	isTwin := own.Rank == other.Rank && own.text == other.text
	if isTwin || own.route == other.route || !other.MatchesPath(own.sample) || other.compare(own) < 0 || !other.route.reaches(own.route) {
		return false
	}

	for q := range sharedRequests(own, other) {
		var m router.Match
		winner := t.winner(own.scope, q, &m)
		isLost := winner != nil && (winner.route == other.route || winner.compare(other) == 0)
		l := Loss{Path: q.path, own: own, rival: other}
		if isLost {
			l.Tied = winner.route != other.route || winner.compare(own) == 0
			if winner.route != other.route {
				m = other.AsWinner()
			}
			l.keeper = t.keeper(own.scope, q, &m)
		}
		if (isLost && c.has(l)) || !isBroader(other, own, q) {
			continue
		}

		isRival = true
		c.requests = append(c.requests, q)
		if !isLost {
			continue
		}
		c.add(l)
		if !triesAll || l.keeper == nil {
			break
		}
	}
	return isRival
}

// winner returns the path that the router chooses for a request, or nil.
func (t *Table) winner(at scope, q request, m *router.Match) *path {
	if !q.ask(func(r *router.Request) bool { return t.routers[at].Match(r, m) }) {
		return nil
	}
	return t.pathOf(m)
}

// keeper returns the keeper of a winner, or nil.
func (t *Table) keeper(at scope, q request, winner *router.Match) *path {
	var m router.Match
	anyRoute := func(uint32) bool { return true }
	if !q.ask(func(r *router.Request) bool { return t.routers[at].MatchKeeper(r, winner, anyRoute, &m) }) {
		return nil
	}
	return t.pathOf(&m)
}

func (t *Table) pathOf(m *router.Match) *path {
	entries := t.routes[m.Route().ID].entries
	i := slices.IndexFunc(entries, func(e entry) bool { return e.path.Won(m) })
	return entries[max(i, 0)].path // the alternatives past maxAnchors have the rank of the first
}

// reaches reports whether a backend of r reaches one of other.
func (r *route) reaches(other *route) bool {
	return slices.ContainsFunc(r.backends, func(a Backend) bool {
		return slices.ContainsFunc(other.backends, func(b Backend) bool { return a.Reaches(b.Backend) })
	})
}

// has reports whether c has a loss with the same rival and keeper.
func (c *contest) has(l Loss) bool {
	return slices.ContainsFunc(c.losses, func(known Loss) bool { return known.rival == l.rival && known.keeper == l.keeper })
}

// add records a loss for each backend of its route that a backend of its rival reaches.
func (c *contest) add(l Loss) {
	l.To = l.rival.route.ID
	for _, own := range l.own.route.backends {
		for _, to := range l.rival.route.backends {
			if to.Reaches(own.Backend) {
				c.losses = append(c.losses, l.between(own, to))
			}
		}
	}
}

// between returns l with its services.
func (l Loss) between(own, to Backend) Loss {
	l.Service = own.Service
	l.ToService = to.Service
	if l.keeper == nil {
		return l
	}

	l.KeeperTied = l.Gap == NoGap && l.keeper.route != l.own.route && l.keeper.compare(l.own) == 0
	for _, b := range l.keeper.route.backends {
		if b == own || (l.Keeper == "" && to.Reaches(b.Backend)) {
			l.Keeper = l.keeper.route.ID
			l.KeeperService = b.Service
		}
	}
	return l
}

// markAffected adds the paths whose result can change if e comes or goes.
func (t *Table) markAffected(e *entry, stale map[*path]*entry) {
	entries := t.entries[e.path.scope]
	for i := range entries {
		own := &entries[i]
		if e.mayMatch(own) && stale[own.path] == nil && t.affects(e, own) {
			stale[own.path] = new(*own)
		}
	}
}

// affects reports whether e takes a gap of own, may be its keeper, matches a request of its rivals, or is a rival.
func (t *Table) affects(e, own *entry) bool {
	if own.mayHaveGaps && e.path.matchesGapOf(own.path) {
		return true
	}

	last := t.contests[own.path]
	if last != nil && e.path.mayKeep(own.path) {
		return true
	}
	if e.rank < own.rank || e.rank < own.lowestRival() { // the first test follows no pointer
		return false
	}
	if last != nil && slices.ContainsFunc(last.requests, e.path.matches) {
		return true
	}

	isPastCutoff := last != nil && last.cutoff != nil && compareEntries(*e, *last.cutoff) > 0
	return !isPastCutoff && e.backends&own.backends != 0 && t.compare(own.path, e.path, &contest{}, false)
}

// mayKeep is false if p is certainly not the keeper of a request that own matches. No shorter path is, unless own is an expression.
func (p *path) mayKeep(own *path) bool {
	isShorter := len(strings.TrimSuffix(p.Start(), "/")) < len(strings.TrimSuffix(own.Start(), "/"))
	return (!isShorter || own.route.Expression != "") && p.MatchesPath(own.sample)
}
