package router

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// Candidate is a route that matches a request, with the path that matched.
type Candidate struct {
	Match
	// Path is the route's path as configured, or "" for an expression or a route without paths.
	Path string
	// LossReason explains why the winning route takes precedence; it is "" for the winner.
	LossReason string
}

// Explain returns all routes that match q in order of precedence, each with its best path. The first
// one is the route that Match returns. Routes whose regex reached the step limit are included, with
// Undecided set.
func (t *Table) Explain(q *Request) []Candidate {
	var all []*entry
	undecided := map[*entry]bool{}

	// Find the winner in a search of its own. Otherwise, losing routes could use up the backtracking
	// budget before the winner is tested.
	var winner Match
	t.Match(q, &winner)
	first := winner.hit.matchedEntry()
	if first != nil {
		all = append(all, first)
		undecided[first] = winner.Undecided != nil
	}

	t.eachTree(q, func(tr *tree) {
		tr.eachMatch(q, func(e *entry) {
			if first != nil && first.outranks(e) {
				all = append(all, e)
				undecided[e] = q.undecided == e
			}
		})
	})
	q.endSearch()
	slices.SortStableFunc(all, (*entry).compare)

	var out []Candidate
	var shown []*entry
	for _, e := range all {
		if slices.ContainsFunc(shown, func(o *entry) bool { return o.route == e.route }) {
			continue
		}

		c := Candidate{Path: e.path()}
		if undecided[e] {
			c.hit = bestMatch{entry: e}
			c.Undecided = e.entity
		} else {
			(&bestMatch{entry: e}).fillMatch(q, &c.Match)
		}
		if len(shown) > 0 {
			c.LossReason = t.lossReason(shown[0], e)
		}
		shown = append(shown, e)
		out = append(out, c)
	}
	return out
}

// path returns the configured route path that the entry was compiled from.
func (e *entry) path() string {
	isExpression := e.matcher != nil && e.matcher.program != nil
	if isExpression || int(e.index) >= len(e.route.entity.Paths) {
		return ""
	}
	return e.route.entity.Paths[e.index]
}

// lossReason explains why winner takes precedence over loser.
func (t *Table) lossReason(winner, loser *entry) string {
	if loser.entity.Fallback && !winner.entity.Fallback {
		return "fallback routes last"
	}
	if winner.priority == loser.priority && winner.wholeSegments == loser.wholeSegments && winner.tieText != loser.tieText {
		return fmt.Sprintf("smaller tie_break first: %q, the other has %q", loser.tieText, winner.tieText)
	}
	a, b := t.precedenceCriteria(winner), t.precedenceCriteria(loser)
	for i := range a {
		if a[i].value == b[i].value {
			continue
		}
		return fmt.Sprintf("%s: %s, the other has %s", a[i].name, b[i].text, a[i].text)
	}
	return "equal precedence"
}

// criterion is one rule in the order of precedence, such as "longer path first", with an entry's value
// for that rule.
type criterion struct {
	name, text string
	value      uint64
}

// precedenceCriteria returns an entry's value for each precedence rule, in the order in which the rules
// apply.
func (t *Table) precedenceCriteria(e *entry) []criterion {
	r := e.route.entity
	yes := func(set bool) criterion {
		if set {
			return criterion{text: "yes", value: 1}
		}
		return criterion{text: "no"}
	}
	number := func(n int) criterion { return criterion{text: fmt.Sprint(n), value: orderedUint32(n)} }
	named := func(name string, a criterion) criterion { a.name = name; return a }

	if r.Expression != "" {
		return []criterion{
			named("expression routes before traditional routes", yes(true)),
			named("higher priority first", criterion{text: fmt.Sprint(r.Priority), value: r.Priority}),
			named("larger id first", criterion{text: r.ID, value: e.tieBreak.high}),
			{name: "larger id first", text: r.ID, value: e.tieBreak.low},
		}
	}

	c := compiler{flavor: t.flavor, route: r}
	rank := rankOf(r)
	if e.ignoresSNI && rank.kinds != kindSNIs {
		rank.kinds &^= kindSNIs
	}
	path := urlpath.ParseRoutePath(e.path())
	length := len(path.Text)
	regexPriority := 0
	if path.Regex {
		length = 0
		regexPriority = r.RegexPriority
	}

	kinds := named("more kinds of conditions first", number(bits.OnesCount8(uint8(rank.kinds))))
	plain := named("hosts without wildcard first", yes(rank.plainHosts))
	headers := named("more headers first", number(rank.headers))
	isRegex := named("regular expressions before prefixes", yes(path.Regex))
	rest := []criterion{
		named("higher regex_priority first", number(regexPriority)), named("longer path first", number(length)),
		named("whole segments before prefixes", yes(e.wholeSegments)),
	}
	if c.isStream() {
		rest = []criterion{endpointCriterion("more exact sources first", r.Sources), endpointCriterion("more exact destinations first", r.Destinations)}
		if t.flavor != entity.Traditional {
			kinds = named("server names, or sources with destinations, first", yes(rank.hasSNIOrBothEndpoints()))
		}
	}

	out := []criterion{named("expression routes before traditional routes", yes(false))}
	if t.flavor == entity.Traditional {
		out = append(out,
			kinds,
			named("hosts, headers, paths, methods, snis count in this order", criterion{text: fmt.Sprintf("%07b", rank.kinds), value: uint64(rank.kinds)}),
			named("without server names first over plain HTTP", yes(!e.ignoresSNI)),
			plain,
			named("wildcard hosts with a port first", yes(rank.wildcardPort)),
			isRegex,
			headers,
		)
		out = append(append(out, rest...),
			named("a host with its port first", yes(e.tieBreak.high&explicitPortBit != 0)),
			named("older created_at first", criterion{text: fmt.Sprint(r.CreatedAt), value: e.tieBreak.high}),
		)
	} else {
		out = append(append(out, kinds, plain, headers, isRegex), rest...)
		out = append(out, named("larger id first", criterion{text: r.ID, value: e.tieBreak.high}))
	}
	return append(out, named("larger id first", criterion{text: r.ID, value: e.tieBreak.low}))
}

// endpointCriterion returns the criterion for a route's sources or destinations, with a text that says
// which of address, port and network are set.
func endpointCriterion(name string, list []entity.Endpoint) criterion {
	a := criterion{name: name, value: endpointWeight(list)}
	var has []string
	for _, part := range []struct {
		name string
		bit  uint64
	}{{"an address", 1 << 3}, {"a port", 1 << 2}, {"a network", 1}} {
		if a.value&part.bit != 0 {
			has = append(has, part.name)
		}
	}
	a.text = strings.Join(has, " and ")
	if a.text == "" {
		a.text = "none"
	}
	return a
}
