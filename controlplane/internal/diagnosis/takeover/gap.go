package takeover

import (
	"iter"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/match/router"
)

// Gap is a kind of request for a route's own path that the route does not match, but was probably meant to.
type Gap uint8

// Gaps.
const (
	// NoGap means that the route matches the request, and is outranked.
	NoGap Gap = iota
	// OtherMethod is a write, to a route that takes reads. A route for only writes has no such gap.
	OtherMethod
	// OtherHost is a request for a host that no route names.
	OtherHost
)

var writingMethods = []string{"DELETE", "PUT", "PATCH", "POST"}

// mayHaveGaps leaves out regular expressions and expressions, which say exactly what they are meant to match.
func (p *path) mayHaveGaps() bool {
	r := p.route
	isPrefix := !p.text.Regex && r.Expression == "" && p.sample != "/"
	isNarrowed := len(r.Hosts)+len(r.Methods) > 0
	isPreflight := slices.Equal(r.Methods, []string{"OPTIONS"})
	return isPrefix && isNarrowed && !isPreflight
}

// gaps yields requests that each differ in one way from one that the path matches.
func (p *path) gaps() iter.Seq2[Gap, request] {
	return func(yield func(Gap, request) bool) {
		r := p.route
		q, _ := sharedConditions(p, p)
		q.host = otherHost
		q.method = "GET"
		if i := slices.IndexFunc(r.Methods, func(method string) bool { return method != "OPTIONS" }); i >= 0 {
			q.method = r.Methods[i]
		}
		if len(r.Hosts) > 0 && !yield(OtherHost, q) {
			return
		}

		takesReads := slices.Contains(r.Methods, "GET")
		for _, host := range orElse(r.Hosts[:min(len(r.Hosts), maxRequests)], anyHost) {
			q.host = withoutWildcard(host)
			for _, q.method = range writingMethods {
				if takesReads && !slices.Contains(r.Methods, q.method) && !yield(OtherMethod, q) {
					return
				}
			}
		}
	}
}

// judgeGaps adds the requests that own leaves to a route with a broader path. Another route for its path is an exception.
func (t *Table) judgeGaps(own *path, c *contest) {
	ownPath := strings.TrimSuffix(own.sample, "/")
	for gap, q := range own.gaps() {
		var m router.Match
		winner := t.winner(own.scope, q, &m)
		if winner == nil || strings.HasPrefix(winner.sample, ownPath) {
			continue
		}

		l := Loss{Path: q.path, Method: q.method, Gap: gap, own: own, rival: winner, keeper: t.keeper(own.scope, q, &m)}
		if !c.has(l) && !own.route.matchesAt(q, q.path) && winner.route.matchesAt(q, winner.sample) {
			c.add(l)
		}
	}
}

// matchesGapOf reports whether p can take a request that own leaves.
func (p *path) matchesGapOf(own *path) bool {
	if !p.MatchesPath(own.sample) {
		return false
	}
	for _, q := range own.gaps() {
		if p.matches(q) {
			return true
		}
	}
	return false
}
