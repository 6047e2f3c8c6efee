package router

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/entity"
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

// anyPath is the literal that every path has.
var anyPath = literal.Literal{AtStart: true}

// PathLiterals returns literals of which a path must have one, in any case, to match a route.
// For example, that is "/admin" at the start for the path "/admin", and anywhere for "~/(en|de)/admin".
func PathLiterals(flavor entity.Flavor, r *entity.Route) (out literal.Clause) {
	if len(r.Paths) == 0 || r.Expression != "" {
		return literal.Clause{anyPath}
	}

	for _, p := range r.Paths {
		path := urlpath.ParseRoutePath(p)
		if !path.Regex {
			out = append(out, literal.Literal{Text: path.Text, AtStart: true})
			continue
		}
		clauses := literal.Required(anchor(flavor, path.Text))
		if len(clauses) == 0 {
			return literal.Clause{anyPath}
		}
		out = append(out, clauses[0]...)
	}
	return out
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
