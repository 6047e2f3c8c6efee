// Package router matches requests to routes. The precedence is one number per route and path group;
// see rank.go. Tables are immutable; an update creates a new one at a cost proportional to the change.
//
// A Table maps hosts (exact, by suffix for *.example, by prefix for example.*, and a catch-all for
// routes without hosts) to radix trees over paths. A regex is stored at its literal prefix and an
// expression at its anchors. A node with many entries has a secondary index by the literal text that each requires
// of the path, a header, the query or another field. A match walks the trees for the request's host and picks the
// entry of highest precedence whose other conditions are met. The walk does not depend on the number of
// routes.
//
// In every flavor, expression routes rank above all classic routes, or with fallback below them.
// Among routes of equal priority the smaller tie_break wins, and then the larger id. For classic routes,
// the traditional flavor puts a host with a port and then the older created_at before the id.
//
// TCP, TLS and UDP streams use a separate table, whose routes have neither hosts nor paths.
//
// As an extension to Kong, the path "=/foo" matches whole segments: /foo and /foo/bar, but not /foobar.
// It ranks just ahead of the prefix /foo.
//
// The router ignores services and plugins, and checks protocols only for streams, for expression routes
// and in the expressions flavor. The caller decides whether a matched route may be used over plain HTTP.
package router

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/backtrack"
	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
)

// Request is the input of a match. Host is a result of expression.NormalizeHost, Path is normalized, and Protocol
// is http or https. A stream has the protocol tcp, tls or udp, and no host or path.
type Request struct {
	expression.Request
	// HostPort is the port in the Host header, or 0.
	HostPort int
	// Steps counts the steps of backtracking in all searches, for a caller that makes many.
	Steps int
	// Passes is for such a caller too. It estimates the cost of the costliest pattern or expression that they tried, in passes over the path.
	Passes int
	// IsReading marks the searches of such a caller. They skip a pattern whose literal text the path lacks.
	IsReading bool
	// Own is the route that such a caller has already found, or nil. Its regex fills no Prefix and no captures again.
	Own *entity.Route
	// OwnRuns counts the runs of that regex that Passes has left out; see freeOwnRuns.
	OwnRuns int

	// assumed is an entry whose regex counts as matched; see AssumeMatch.
	assumed *entry

	// budget limits the regex backtracking of one search.
	// undecided is the last entry in the search whose regex reached the step limit.
	// Both are zero between searches.
	budget    backtrack.Budget
	undecided *entry
}

// AssumeMatch spares the following searches the regex of m's route. They must be for m's path, as it is or in lower case.
// It does nothing for a regex that may exclude small letters, as "~/(?!admin)" does. nil ends the assumption.
func (q *Request) AssumeMatch(m *Match) {
	q.assumed = nil
	if m == nil {
		return
	}
	if e := m.hit.matchedEntry(); e.matcher != nil && e.matcher.regex != nil && !e.matcher.regex.excludesLetters {
		q.assumed = e
	}
}

// endSearch resets the search state and returns the last undecided entry, or nil.
func (q *Request) endSearch() *entry {
	if !q.budget.Used() {
		return nil
	}
	e := q.undecided
	q.Steps += q.budget.Spent()
	q.budget = backtrack.Budget{}
	q.undecided = nil
	return e
}

// checksSNI reports whether the client's SNI must be one of a route's SNIs. Plain HTTP has none to check.
// A stream without an SNI matches no name: it would otherwise reach whichever named server ranks first.
func (q *Request) checksSNI() bool {
	switch q.Protocol {
	case "https", "tls", "tcp", "udp":
		return true
	}
	return false
}

// Match is the result of matching a request. Each match overwrites it and reuses the memory of Names
// and Values.
type Match struct {
	// Slot is the route's slot in the table; see Table.Slot.
	Slot uint32
	// Prefix is the part of the request path that matched, or "" for a route without paths.
	Prefix string
	// Names and Values are the regex capture groups. Values[0] is the whole match, and an unnamed group
	// has the name "".
	Names, Values []string
	// Absent is a bit set of the first 64 groups that did not participate in the match.
	Absent uint64
	// Undecided is the route whose regex reached the step limit, or nil.
	Undecided *entity.Route

	hit     bestMatch
	result  expression.Result
	offsets []int
}

// Route returns the matched route, or nil. It is loaded lazily to avoid a cache miss.
func (m *Match) Route() *entity.Route {
	if e := m.hit.matchedEntry(); e != nil {
		return e.entity
	}
	return nil
}

// Literal returns the text with which all paths of the matched route's entry start, or "".
func (m *Match) Literal() string {
	if e := m.hit.matchedEntry(); e != nil {
		return e.key
	}
	return ""
}

// Source returns the path or the expression by which the route matched, as it was configured. m must have a route.
func (m *Match) Source() string {
	e := m.hit.matchedEntry()
	return cmp.Or(e.entity.Expression, e.path())
}

// Covers reports whether m's route also matches another request to the same host, even if it would not win.
func (m *Match) Covers(q *Request) bool {
	defer q.endSearch()
	return slices.ContainsFunc(m.hit.matchedEntry().route.entries, func(e *entry) bool {
		rest, isBelow := strings.CutPrefix(q.Path, e.key)
		return isBelow && e.matches(q, rest)
	})
}

// Overrules reports whether m's route would win over that of other, if both matched one request. other may have no
// route. Of two routes with one priority and the same path in two spellings, such as "/admin" and "/Admin", neither
// overrules the other.
func (m *Match) Overrules(other *Match) bool {
	e := m.hit.matchedEntry()
	o := other.hit.matchedEntry()
	if o == nil {
		return true
	}

	hasSamePath := strings.EqualFold(strings.TrimSuffix(e.key, "/"), strings.TrimSuffix(o.key, "/"))
	if e.key == o.key { // two patterns that start alike may still differ
		hasSamePath = e.matcher == nil && o.matcher == nil
	}
	areTwins := hasSamePath && e.priority == o.priority
	return !areTwins && e.outranks(o)
}

// Reset clears the match and keeps its memory for reuse.
func (m *Match) Reset() {
	m.Undecided = nil
	if len(m.Values) == 0 {
		m.hit = bestMatch{}
		m.Prefix = ""
		m.result.HasPath = false
		m.result.Path = ""
		return
	}
	clear(m.Names)
	clear(m.Values)
	m.hit = bestMatch{}
	m.Prefix = ""
	m.Names = m.Names[:0]
	m.Values = m.Values[:0]
	m.Absent = 0
	m.result.Reset()
}

// Table is an immutable set of routes. The zero value is an empty traditional_compatible table.
type Table struct {
	flavor   entity.Flavor
	exact    cow.Map[*tree] // "example.com"
	suffixes cow.Map[*tree] // ".example.com" for *.example.com
	prefixes cow.Map[*tree] // "example." for example.*
	any      *tree
	routes   cow.Map[*compiledRoute]
	// slots is the number of slots ever allocated; see Table.Slot.
	// free lists the slots that are not in use.
	slots uint32
	free  []uint32
	// Histograms of the number of dots in the keys of suffixes and prefixes.
	suffixDots, prefixDots histogram
	// slashes is a histogram of the number of slashes in the entries' path keys.
	// depth is the largest such number.
	slashes histogram
	depth   int
}

// histogram counts the keys with 0, 1, 2, ... occurrences of a character. The last bucket also counts
// all higher numbers.
type histogram [16]int32

func (c *histogram) bucket(n int) *int32 { return &c[min(n, len(c)-1)] }

// highest returns the index of the last non-empty bucket, or 0.
func (c *histogram) highest() int {
	n := len(c) - 1
	for n > 0 && c[n] == 0 {
		n--
	}
	return n
}

// New returns an empty table of a flavor; "" is traditional_compatible.
func New(flavor entity.Flavor) *Table {
	if flavor == "" {
		flavor = entity.TraditionalCompatible
	}
	return &Table{flavor: flavor}
}

// Len returns the number of routes.
func (t *Table) Len() int { return t.routes.Len() }

// Slot returns a route's slot number. It is stable across updates until the route is replaced or
// removed, after which another route may reuse it. Slots are small integers, so callers can keep
// per-route data in an array.
func (t *Table) Slot(id string) (slot uint32, ok bool) {
	c, ok := t.routes.Get(id)
	if !ok {
		return 0, false
	}
	return c.slot, true
}

// Match finds the route for a request. It allocates only when a regex with groups matches. If a route's
// regex reaches the step limit and no route of higher precedence matches, Match returns false and sets
// m.Undecided.
func (t *Table) Match(q *Request, m *Match) bool {
	var best bestMatch
	t.eachTree(q, func(tr *tree) { best = tr.match(q, best) })
	if e := q.endSearch(); e != nil && e == best.entry {
		m.Reset()
		m.hit = best
		m.Undecided = e.entity
		return false
	}
	if best.isEmpty() {
		m.Undecided = nil
		return false
	}
	best.fillMatch(q, m)
	return true
}

// eachTree calls fn with each tree that applies to the request's host.
func (t *Table) eachTree(q *Request, fn func(tr *tree)) {
	if q.Host != "" && t.exact.Len() > 0 {
		if tr, ok := t.exact.Get(q.Host); ok {
			fn(tr)
		}
	}
	if t.suffixes.Len()+t.prefixes.Len() > 0 {
		t.eachWildcardTree(q.Host, fn)
	}
	fn(t.any)
}

// eachWildcardTree calls fn with the trees of matching wildcard hosts. It skips lookups for dot counts
// that no key has.
func (t *Table) eachWildcardTree(host string, fn func(tr *tree)) {
	all := strings.Count(host, ".")
	dots := 0
	for i := 0; i < len(host); i++ {
		if host[i] != '.' {
			continue
		}

		dots++
		if *t.suffixDots.bucket(all + 1 - dots) > 0 {
			if tr, ok := t.suffixes.Get(host[i:]); ok {
				fn(tr)
			}
		}
		if *t.prefixDots.bucket(dots) > 0 {
			if tr, ok := t.prefixes.Get(host[:i+1]); ok {
				fn(tr)
			}
		}
	}
}

// fillMatch stores the result of the best entry in m.
func (h *bestMatch) fillMatch(q *Request, m *Match) {
	m.Reset()
	m.hit = *h
	if h.plain != nil {
		m.Slot = h.plain.slot
		m.Prefix = q.Path[:h.size]
		return
	}

	e := h.entry
	m.Slot = e.slot
	// Take the prefix from the request path instead of e.key, because the path is already in the CPU
	// cache.
	m.Prefix = q.Path[:len(e.key)]

	switch s := e.matcher; {
	case s == nil:
	case s.program != nil:
		m.Prefix = ""
		if ok, _ := s.program.Capture(&q.Request, &m.result); ok { // cannot fail: the expression has just matched
			m.Prefix = m.result.Path
			m.Names = append(m.Names, m.result.Names...)
			m.Values = append(m.Values, m.result.Values...)
			m.Absent = m.result.Absent
		}
	case s.regex != nil:
		m.Prefix = ""
		if e.entity == q.Own {
			return
		}
		found := s.regex.find(q.Path, m)
		if found == nil {
			return
		}

		m.Prefix = q.Path[found[0]:found[1]]
		for i := 0; i+1 < len(found); i += 2 {
			value := ""
			if found[i] >= 0 {
				value = q.Path[found[i]:found[i+1]]
			} else {
				m.Absent |= 1 << (i / 2)
			}
			m.Values = append(m.Values, value)
		}
		m.Names = append(m.Names, s.regex.names...)
	}
}
