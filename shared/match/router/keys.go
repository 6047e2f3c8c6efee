package router

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/literal"
)

const (
	// maxIndexFactor bounds the product of a route's entries and index keys: one of the two must not exceed it.
	maxIndexFactor = 8
	// maxClauses limits the clauses of a regex or an expression among which an index chooses.
	maxClauses = 16
)

var (
	pathField   = expression.PathField()
	methodField = expression.MethodField()
)

// anyText is the literal that every host and path has.
var anyText = literal.Literal{AtStart: true}

// Literals returns literals of which a request's host must have one to match a route, and those for its path, in any case.
// For example, that is "/admin" at the start for the path "/admin", and anywhere for "~/(en|de)/admin".
// The table must have the route.
func (t *Table) Literals(id string) (hosts, paths literal.Clause) {
	c, _ := t.routes.Get(id)
	hostSet := map[literal.Literal]bool{}
	pathSet := map[literal.Literal]bool{}
	for _, e := range c.entries {
		hostSet[e.hostLiteral()] = true
		for _, l := range e.pathLiterals() {
			pathSet[l] = true
		}
	}

	paths = slices.Collect(maps.Keys(pathSet))
	if min(len(hostSet), len(pathSet)) > maxIndexFactor { // callers index each combination
		return literal.Clause{anyText}, paths
	}
	return slices.Collect(maps.Keys(hostSet)), paths
}

func (e *entry) hostLiteral() literal.Literal {
	return literal.Literal{Text: e.host, AtStart: e.hostKind != hostSuffix, AtEnd: e.hostKind == hostExact || e.hostKind == hostSuffix}
}

func (e *entry) pathLiterals() (out literal.Clause) {
	if e.matcher != nil {
		isOfOtherField := func(k expression.Key) bool { return *k.Field != *pathField }
		for _, c := range e.matcher.clauses() {
			if slices.ContainsFunc(c, isOfOtherField) {
				continue
			}
			for _, k := range c {
				out = append(out, k.Literal)
			}
			return out
		}
	}
	return literal.Clause{{Text: e.key, AtStart: true}}
}

// mayIndex reports whether each entry of the route may be stored under that many keys.
func (c *compiledRoute) mayIndex(keys int) bool {
	entries := len(c.entries) * max(1, len(c.entity.Listeners))
	return keys > 0 && min(keys, entries) <= maxIndexFactor
}

// clauses returns the clauses under any one of which an index may store the entry. The entry does not record which
// was chosen, because it is shared with other tables and must not be modified.
func (e *entry) clauses() (out []expression.Clause) {
	if e.matcher != nil {
		for _, c := range e.matcher.clauses() {
			if e.route.mayIndex(len(c)) && !slices.ContainsFunc(c, e.implies) {
				out = append(out, c)
			}
		}
	}

	c := e.route.conditions
	if c == nil {
		return out
	}
	for _, h := range c.headers {
		if len(h.regexes) == 0 && e.route.mayIndex(len(h.values)) {
			out = append(out, oneOf(expression.HeaderField(h.name), h.values))
		}
	}
	if e.route.mayIndex(len(c.methods)) {
		out = append(out, oneOf(methodField, c.methods))
	}
	return out
}

// implies reports whether the entry's path prefix already contains the literal of k, so that k rules out no request.
func (e *entry) implies(k expression.Key) bool {
	return *k.Field == *pathField && !k.Literal.AtEnd && strings.HasPrefix(e.key, k.Literal.Text)
}

func oneOf(field *expression.TextField, values []string) expression.Clause {
	c := make(expression.Clause, len(values))
	for i, v := range values {
		c[i] = expression.Key{Field: field, Literal: literal.Exact(v)}
	}
	return c
}

// clauses returns what the regex or expression requires. It is computed on first use, because few entries are in an index.
func (s *entryMatcher) clauses() []expression.Clause {
	s.requiredOnce.Do(func() {
		switch {
		case s.regex != nil:
			s.required = pathField.Clauses(literal.Required(s.regex.source)...)
		case s.program.Backtracks() == "": // expressions that backtrack share a step budget, and must spend it in order of precedence
			s.required = s.program.Clauses()
		}
	})
	return s.required[:min(len(s.required), maxClauses)]
}

// sniLiterals returns the SNIs under which an index may store the entry, or nil.
func (e *entry) sniLiterals() (out literal.Clause) {
	c := e.route.conditions
	if c == nil || !e.route.mayIndex(len(c.snis)) {
		return nil
	}

	for _, s := range c.snis {
		out = append(out, literal.RequiredByHost(s)[0]...)
	}
	return out
}
