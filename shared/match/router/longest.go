package router

import (
	"slices"
	"strings"
)

// A guard keeps its path. The route that wins a request need not have the longest path: "/" with hosts beats "/admin"
// without. The route with the longest one is then the winner's keeper, and some of its guards decide too.
// This file finds it, and package chain says which guards those are; see chain.Kept.

// MatchKeeper finds the keeper of winner, which has matched q, and reports whether there is one.
//
// Of the matching routes whose slots isEligible accepts, it takes the one with the longest literal path, and among equals the
// one of the highest precedence. That is the keeper if its path is longer than the winner's, and the winner matches that path too.
// For example, "/admin" keeps "/admin/x/health" from "~/.*", but not from "~/[^/]+/x/health$". Expression routes are
// no keepers: they lose only where their priority or fallback says so.
//
// Callers accept the routes of the winner's workspace, guarded or not, and compare the backends afterwards.
// If the keeper's regex reaches the step limit, MatchKeeper returns false and sets m.Undecided.
func (t *Table) MatchKeeper(q *Request, winner *Match, isEligible func(slot uint32) bool, m *Match) bool {
	m.Reset()
	won := winner.hit.matchedEntry()
	longest, isUndecided := t.longest(q, won, isEligible)
	if longest == won || longest.entity.ID == won.entity.ID || !won.encloses(q, longest) {
		return false
	}

	best := bestMatch{entry: longest}
	if isUndecided {
		m.hit = best
		m.Undecided = longest.entity
		return false
	}
	best.fillMatch(q, m)
	return true
}

// LiteralLength ranks the literal path of m's route, or returns 0 if m has none; see literalLength.
func (m *Match) LiteralLength() int {
	if e := m.hit.matchedEntry(); e != nil {
		return e.literalLength()
	}
	return 0
}

// noPathsLength is the literalLength of a route without paths: more than that of "/", and less than that of "/a".
const noPathsLength = 1

// literalLength is the length of the entry's path, or of the text with which its regex starts, without a final slash.
func (e *entry) literalLength() int {
	if e.hasNoPath() {
		return noPathsLength
	}
	return len(strings.TrimSuffix(e.key, "/"))
}

func (e *entry) hasNoPath() bool { return e.key == "" && e.matcher == nil }

// longest returns the matching entry with the longest literal path, or won if none is longer than that. It runs no pattern of a shorter one.
func (t *Table) longest(q *Request, won *entry, isEligible func(slot uint32) bool) (best *entry, isUndecided bool) {
	defer q.endSearch()
	floor := won.literalLength()
	best = won

	consider := func(e *entry) {
		length := e.literalLength()
		if length <= floor || length < best.literalLength() || e.entity.Expression != "" || !isEligible(e.slot) {
			return
		}
		winsTie := e.route == won.route || (best.route != won.route && e.outranks(best))
		if length > best.literalLength() || winsTie {
			best = e
			isUndecided = q.undecided == e
		}
	}

	t.eachTree(q, func(tr *tree) {
		tr.walk(q.Path, func(node *tree, rest string) {
			key := q.Path[:len(q.Path)-len(rest)]
			if len(strings.TrimSuffix(key, "/")) > floor || (key == "" && floor < noPathsLength) {
				node.eachOwnMatch(q, rest, consider)
			}
		})
	})
	return best, isUndecided
}

// encloses reports whether e's route matches the literal path of another entry. A route without paths has "/" and what is below,
// so an open "~/$" does not enclose it.
func (e *entry) encloses(q *Request, other *entry) bool {
	if other.hasNoPath() {
		return e.routeHasPath(q, "/") && e.routeHasPath(q, "/a")
	}
	return e.routeHasPath(q, other.key)
}

// routeHasPath reports whether a path of e's route matches. It ignores the case of the literal part, because the other route
// may be indexed in lower case.
func (e *entry) routeHasPath(q *Request, path string) bool {
	sent := q.Path
	defer func() {
		q.Path = sent
		q.endSearch()
	}()

	hasPath := func(own *entry) bool {
		n := len(own.key)
		if own.host != e.host || len(path) < n || !strings.EqualFold(path[:n], own.key) || !own.endsAtSegment(path[n:]) {
			return false
		}
		if own.matcher == nil {
			return true
		}

		q.Path = path
		if path[:n] != own.key {
			q.Path = own.key + path[n:]
		}
		matches, err := own.matcher.match(q)
		return matches || err != nil
	}
	return hasPath(e) || slices.ContainsFunc(e.route.entries, hasPath)
}
