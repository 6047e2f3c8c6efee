package router

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
)

// Path is one path of a route in a table, or one alternative of its expression. It is for checks that compare routes.
type Path struct {
	// entries has one entry for each host, or two; see entry.ignoresSNI.
	entries []*entry
	// Rank is its precedence without the length of a prefix. The larger wins.
	Rank uint64
}

// Paths returns the paths of a route. A route without paths has one.
func (t *Table) Paths(id string) []Path {
	c, ok := t.routes.Get(id)
	if !ok {
		return nil
	}

	if c.entity.Expression != "" {
		paths := make([]Path, len(c.entries))
		for i, e := range c.entries {
			paths[i] = Path{c.entries[i : i+1], e.priority}
		}
		return paths
	}

	paths := make([]Path, max(1, len(c.entity.Paths)))
	prefixRank := rankOf(c.entity).priority(t.flavor, false, 0, 0)
	for _, e := range c.entries {
		p := &paths[e.index]
		p.entries = append(p.entries, e)
		p.Rank = prefixRank
		if e.matcher != nil {
			p.Rank = p.entries[0].priority
		}
	}
	return slices.DeleteFunc(paths, func(p Path) bool { return p.entries == nil }) // past the largest entry.index
}

// Source returns the path as it was configured, or "" for an expression or a route without paths.
func (p Path) Source() string { return p.entries[0].path() }

// Start returns the text with which all request paths that match begin.
func (p Path) Start() string { return p.entries[0].key }

// Pattern returns the anchored regular expression, or "".
func (p Path) Pattern() string {
	if regex := p.regex(); regex != nil {
		return regex.source
	}
	return ""
}

func (p Path) regex() *pathRegex {
	if m := p.entries[0].matcher; m != nil {
		return m.regex
	}
	return nil
}

// Hosts returns the hosts of its route, or the one that the alternative of an expression requires, as in "*.example.com".
func (p Path) Hosts() []string {
	switch e := p.entries[0]; {
	case e.entity.Expression == "" || e.hostKind == hostAny:
		return e.entity.Hosts
	case e.hostKind == hostSuffix:
		return []string{"*" + e.host}
	case e.hostKind == hostPrefix:
		return []string{e.host + "*"}
	default:
		return []string{e.host}
	}
}

// Matches reports whether the path matches a request, even if it would not win. It does if a regex reaches the step limit.
func (p Path) Matches(q *Request) bool {
	defer q.endSearch()
	c := checker{q: q}
	rest, ok := strings.CutPrefix(q.Path, p.Start())
	return ok && slices.ContainsFunc(p.entries, func(e *entry) bool { return c.hostMatches(e) && e.matches(q, rest) })
}

// MatchesPath ignores the route's other conditions, and all of an expression but its prefix.
func (p Path) MatchesPath(path string) bool {
	rest, ok := strings.CutPrefix(path, p.Start())
	return ok && p.entries[0].endsAtSegment(rest) && Reach{regex: p.regex()}.CoversPath(path)
}

// MatchesHost reports whether one of its Hosts matches a Host header in lower case.
func (p Path) MatchesHost(header string) bool {
	name, port := expression.NormalizeHost(nil, header)
	c := checker{q: &Request{Request: expression.Request{Host: name, Port: port}, HostPort: port}}
	return slices.ContainsFunc(p.entries, c.hostMatches)
}

// MatchesSNI reports whether its route accepts a TLS server name.
func (p Path) MatchesSNI(name string) bool {
	c := p.entries[0].route.conditions
	return c == nil || len(c.snis) == 0 || matchSNI(c.sniFilter, name)
}

// Won reports whether the path is the one by which m matched. m must have a route.
func (p Path) Won(m *Match) bool {
	e, won := p.entries[0], m.hit.matchedEntry()
	return e == won || (e.route == won.route && e.index == won.index && e.entity.Expression == "")
}

// AsWinner returns the path as a winner for Table.MatchKeeper.
func (p Path) AsWinner() Match { return Match{hit: bestMatch{entry: p.entries[0]}} }

// Compare is positive if a table prefers p to other, and 0 if the IDs of their routes decide.
func (p Path) Compare(other Path, flavor entity.Flavor) int {
	withoutID := func(e entry) *entry {
		e.index = 0
		e.tieBreak.low = 0
		if flavor != entity.Traditional || e.entity.Expression != "" { // otherwise it holds created_at
			e.tieBreak.high = 0
		}
		return &e
	}
	return withoutID(*other.entries[0]).compare(withoutID(*p.entries[0]))
}
