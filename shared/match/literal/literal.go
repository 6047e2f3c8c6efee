// Package literal prefilters long lists of patterns by the literal text that their matches must contain, as RE2's
// FilteredRE2 does. It ignores case, and only rules patterns out: the caller must test those that remain.
package literal

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Literal is text that occurs in a subject.
type Literal struct {
	Text string
	// AtStart and AtEnd anchor the text at the ends of the subject.
	AtStart, AtEnd bool
}

// Exact returns the literal that is the whole subject.
func Exact(text string) Literal { return Literal{Text: text, AtStart: true, AtEnd: true} }

// Clause lists literals of which a subject must contain at least one. It is never empty.
type Clause []Literal

// shortest returns the length of the clause's shortest literal.
func (c Clause) shortest() int {
	n := len(c[0].Text)
	for _, l := range c {
		n = min(n, len(l.Text))
	}
	return n
}

// Required returns clauses that a subject must satisfy to match a regular expression, those with the longest
// literals first. It returns none for a pattern that needs the backtracking engine.
func Required(pattern string) []Clause {
	re, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil
	}
	return clausesOf(re)
}

// RequiredBy is Required for a compiled pattern.
func RequiredBy(r *schema.Regex) []Clause {
	if r.Linear() == nil {
		return nil
	}
	return Required(r.Linear().String())
}

// RequiredByHost returns the one clause of a host name that may start or end with the wildcard "*".
func RequiredByHost(name string) []Clause {
	text, openStart := strings.CutPrefix(name, "*")
	text, openEnd := strings.CutSuffix(text, "*")
	return []Clause{{{Text: text, AtStart: !openStart, AtEnd: !openEnd}}}
}

func clausesOf(re *syntax.Regexp) []Clause {
	var c collector
	c.walk(re)
	c.flush(false)

	slices.SortStableFunc(c.clauses, func(a, b Clause) int { return b.shortest() - a.shortest() })
	return c.clauses
}

// collector gathers the clauses of a regular expression, and joins adjacent literals.
type collector struct {
	clauses []Clause
	// texts and atStart describe the unfinished literal, which has one text for each choice of its alternatives.
	texts   []string
	atStart bool
}

// maxTexts bounds the texts of one literal.
const maxTexts = 8

// extend appends one of some endings to the unfinished literal.
func (c *collector) extend(endings ...string) {
	if c.texts == nil {
		c.texts = []string{""}
	}

	var longer []string
	for _, text := range c.texts {
		for _, ending := range endings {
			longer = append(longer, text+ending)
		}
	}
	c.texts = longer
}

// flush ends the unfinished literal.
func (c *collector) flush(atEnd bool) {
	var clause Clause
	for _, text := range c.texts {
		clause = append(clause, Literal{Text: text, AtStart: c.atStart, AtEnd: atEnd})
	}
	if clause != nil {
		c.clauses = append(c.clauses, clause)
	}
	c.texts = nil
	c.atStart = false
}

// plainTexts returns the texts of some patterns, or nil unless all are searchable literals.
func plainTexts(patterns []*syntax.Regexp) (texts []string) {
	for _, re := range patterns {
		if re.Op != syntax.OpLiteral || slices.ContainsFunc(re.Rune, func(r rune) bool { return !isSearchable(r, re.Flags) }) {
			return nil
		}
		texts = append(texts, string(re.Rune))
	}
	return texts
}

func (c *collector) walk(re *syntax.Regexp) {
	switch re.Op {
	case syntax.OpLiteral:
		for rest := re.Rune; len(rest) > 0; {
			n := slices.IndexFunc(rest, func(r rune) bool { return !isSearchable(r, re.Flags) })
			if n == 0 {
				c.flush(false)
				rest = rest[1:]
				continue
			}
			if n < 0 {
				n = len(rest)
			}
			c.extend(string(rest[:n]))
			rest = rest[n:]
		}
	case syntax.OpCapture, syntax.OpConcat:
		for _, sub := range re.Sub {
			c.walk(sub)
		}
	case syntax.OpPlus, syntax.OpRepeat:
		c.flush(false)
		if re.Op == syntax.OpPlus || re.Min > 0 {
			c.clauses = append(c.clauses, clausesOf(re.Sub[0])...)
		}
	case syntax.OpAlternate:
		if texts := plainTexts(re.Sub); texts != nil && max(len(c.texts), 1)*len(texts) <= maxTexts {
			c.extend(texts...) // ".env" at the end rules out far more than "env" anywhere
			return
		}
		c.flush(false)
		c.addAlternatives(re.Sub)
	case syntax.OpBeginText:
		c.flush(false)
		c.atStart = true
	case syntax.OpEndText:
		c.flush(true)
	default:
		c.flush(false)
	}
}

// addAlternatives adds the union of each branch's best clause, if all branches have one.
func (c *collector) addAlternatives(branches []*syntax.Regexp) {
	var union Clause
	for _, branch := range branches {
		clauses := clausesOf(branch)
		if len(clauses) == 0 {
			return
		}
		union = append(union, clauses[0]...)
	}
	c.clauses = append(c.clauses, union)
}

// isSearchable reports whether an Index finds everything that a character of a pattern matches.
func isSearchable(r rune, flags syntax.Flags) bool {
	switch {
	case r < utf8.RuneSelf:
		return true
	case r == utf8.RuneError: // matches any invalid byte
		return false
	case r == longS, r == kelvinSign:
		return false
	}
	return flags&syntax.FoldCase == 0 || unicode.SimpleFold(r) == r
}
