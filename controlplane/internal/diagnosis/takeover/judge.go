package takeover

import (
	"slices"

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
		isRival := t.compare(own.path, other.path, &c)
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

// compare reports whether other is a rival of own, and adds the outcome to c.
func (t *Table) compare(own, other *path, c *contest) (isRival bool) {
	isTwin := own.Rank == other.Rank && own.text == other.text
	if isTwin || own.route == other.route || !other.MatchesPath(own.sample) || other.compare(own) < 0 || !other.route.reaches(own.route) {
		return false
	}

	for q := range sharedRequests(own, other) {
		if !isBroader(other, own, q) {
			continue
		}
		isRival = true
		c.requests = append(c.requests, q)

		winner := t.winner(own.scope, q)
		if winner != nil && (winner.route == other.route || winner.compare(other) == 0) {
			isTied := winner.route != other.route || winner.compare(own) == 0
			c.add(Loss{Path: q.path, Tied: isTied, own: own, rival: other})
			break
		}
	}
	return isRival
}

// winner returns the path that the router chooses for a request, or nil.
func (t *Table) winner(at scope, q request) *path {
	var m router.Match
	if !t.routers[at].Match(q.forRouter(), &m) {
		return nil
	}

	entries := t.routes[m.Route().ID].entries
	i := slices.IndexFunc(entries, func(e entry) bool { return e.path.Won(&m) })
	return entries[max(i, 0)].path // the alternatives past maxAnchors have the rank of the first
}

// reaches reports whether a backend of r reaches one of other.
func (r *route) reaches(other *route) bool {
	return slices.ContainsFunc(r.backends, func(a Backend) bool {
		return slices.ContainsFunc(other.backends, func(b Backend) bool { return a.Reaches(b.Backend) })
	})
}

// add records a loss for each backend of its route that a backend of its rival reaches.
func (c *contest) add(l Loss) {
	l.To = l.rival.route.ID
	for _, a := range l.own.route.backends {
		for _, b := range l.rival.route.backends {
			l.Service = a.Service
			l.ToService = b.Service
			isKnown := slices.ContainsFunc(c.losses, func(known Loss) bool {
				return known.rival == l.rival && known.Service == l.Service && known.ToService == l.ToService
			})
			if b.Reaches(a.Backend) && !isKnown {
				c.losses = append(c.losses, l)
			}
		}
	}
}

// markAffected adds the paths whose result can change if e comes or goes: it matches one of their requests, or is a rival.
func (t *Table) markAffected(e *entry, stale map[*path]entry) {
	entries := t.entries[e.path.scope]
	hasContests := len(t.contests) > 0
	for i := range entries {
		own := &entries[i]
		if !e.mayMatch(own) {
			continue
		}
		if own.mayHaveGaps && e.path.matchesGapOf(own.path) {
			stale[own.path] = *own
			continue
		}

		mayBeRival := e.backends&own.backends != 0
		if e.rank < own.rank || (!mayBeRival && !hasContests) || e.rank < own.lowestRival() {
			continue
		}
		last := t.contests[own.path]
		if last != nil && last.cutoff != nil && compareEntries(*e, *last.cutoff) > 0 {
			mayBeRival = false
		}
		takesRequest := last != nil && slices.ContainsFunc(last.requests, e.path.matches)
		if takesRequest || (mayBeRival && t.compare(own.path, e.path, &contest{})) {
			stale[own.path] = *own
		}
	}
}
