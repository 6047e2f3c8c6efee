package takeover

import "slices"

// judge compares a route with those that outrank it.
func (t *Table) judge(id string) {
	var c contest
	var rivals []*Route
	served := t.routes[id]
	for _, own := range served.entries() {
		entries, start, end := t.rankBounds(&own)
		if own.isOrderedByLength() {
			end = start
		}

		hasOnlyPaths := served.Route.hasOnlyPaths()
		candidates := entries[:min(end, maxScanned)]
		for i := range candidates {
			other := &candidates[i]
			if !other.mayMatch(&own) || other.backends&own.backends == 0 {
				continue
			}
			if hasOnlyPaths && other.text == own.text {
				continue // an exception, of which a catch-all route can have one for each host
			}

			isKnown := slices.Contains(rivals, other.path.route)
			if !isKnown && len(rivals) == maxRivals {
				break
			}
			isRival := t.compare(&own, other, &c)
			if isRival && !isKnown {
				rivals = append(rivals, other.path.route)
				c.involved = append(c.involved, other.path.route.id)
			}
		}
	}

	if len(rivals) == 0 {
		delete(t.contests, id)
	} else {
		t.contests[id] = c
	}
}

// compare reports whether other is a broader rival of own, and adds the outcome to c.
func (t *Table) compare(own, other *entry, c *contest) (isRival bool) {
	a, b := own.path, other.path
	isTwin := own.rank == other.rank && a.RoutePath == b.RoutePath
	if isTwin || a.route == b.route || b.compare(a) < 0 || !b.matchesPath(a.sample) {
		return false
	}
	losses := t.possibleLosses(a, b)
	if len(losses) == 0 {
		return false
	}

	for _, q := range sharedRequests(a, b) {
		if !isBroader(b, a, q) {
			continue
		}
		isRival = true

		ahead := t.strongestBeside(other, own, q)
		if ahead == nil {
			c.add(losses, false)
			return true
		}
		if !slices.Contains(c.involved, ahead.route.id) {
			c.involved = append(c.involved, ahead.route.id)
		}
		if ahead.compare(b) == 0 {
			c.add(losses, true)
			return true
		}
	}
	return isRival
}

// possibleLosses returns a loss for each backend of own that a backend of other reaches.
func (t *Table) possibleLosses(own, other *path) (losses []Loss) {
	for _, a := range t.routes[own.route.id].Backends {
		for _, b := range t.routes[other.route.id].Backends {
			if b.reaches(a) {
				losses = append(losses, Loss{Path: own.sample, To: other.route.id, Service: a.Service, ToService: b.Service})
			}
		}
	}
	return losses
}

// add records losses, with one path for each pair of routes and services.
func (c *contest) add(losses []Loss, tied bool) {
	for _, l := range losses {
		l.Tied = tied
		i := slices.IndexFunc(c.losses, func(known Loss) bool {
			return known.To == l.To && known.Service == l.Service && known.ToService == l.ToService
		})
		switch {
		case i < 0:
			c.losses = append(c.losses, l)
		case c.losses[i].Tied && !tied:
			c.losses[i] = l
		}
	}
}

// strongestBeside returns a path that gets a request for the sample of own ahead of rival, or else one of another
// route that ties with it, or nil.
func (t *Table) strongestBeside(rival, own *entry, q request) (tied *path) {
	entries, _, end := t.rankBounds(rival)
	for i := range entries[:end] {
		e := &entries[i]
		if !e.mayMatch(own) || e.path.route == rival.path.route {
			continue
		}

		order := e.path.compare(rival.path)
		switch {
		case order < 0 || !e.path.matches(q):
		case order > 0:
			return e.path
		case tied == nil:
			tied = e.path
		}
	}
	return tied
}
