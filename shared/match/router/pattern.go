package router

import (
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/match/literal"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// pathRegex is the regex of a route path. If it is a simpleRegex, the general regex engine is compiled
// only when a non-ASCII path first needs it, because a compiled engine accounts for most of a route's
// memory.
type pathRegex struct {
	source string
	names  []string
	simple *simpleRegex
	// backtracks is set if the regex needs the backtracking engine, which counts its steps.
	backtracks bool
	// excludesLetters is set if the regex may match a path, and not its lower case.
	excludesLetters bool
	engine          atomic.Pointer[schema.Regex]
	// screen is built for the first Request that IsReading.
	screen atomic.Pointer[literal.Filter[string]]
}

func newPathRegex(source string) (*pathRegex, error) {
	regex, err := schema.CompileRegex(source)
	if err != nil {
		return nil, err
	}
	p := &pathRegex{source: source, names: regex.Names(), simple: newSimpleRegex(source), excludesLetters: hasExclusion(source)}
	p.backtracks = regex.Linear() == nil
	if p.simple == nil {
		p.engine.Store(regex)
	}
	return p, nil
}

// exclusion matches a negative look-around, and a negated class with a letter or an escape.
var exclusion = regexp.MustCompile(`\(\?<?!|\[\^\]?[^\]]*(?:\pL|\\\w)`)

func hasExclusion(source string) bool {
	return strings.ContainsAny(source, "![") && exclusion.MatchString(source)
}

// regex returns the engine, compiling it on first use.
func (p *pathRegex) regex() *schema.Regex {
	if r := p.engine.Load(); r != nil {
		return r
	}
	r, err := schema.CompileRegex(p.source)
	if err != nil {
		panic("failed to recompile pattern: " + p.source)
	}
	p.engine.Store(r)
	return r
}

func (p *pathRegex) match(q *Request) (bool, error) {
	if p.simple != nil {
		if ok, decided := p.simple.match(q.Path, nil); decided {
			return ok, nil
		}
	}
	if p.backtracks {
		before := q.budget.Spent()
		ok, err := p.regex().Test(q.Path, &q.budget)
		q.Passes = max(q.Passes, stepBytes*(q.budget.Spent()-before)/max(len(q.Path), 1))
		return ok, err
	}
	if q.IsReading && !p.mayMatch(q.Path) {
		return false, nil
	}
	q.Passes = enginePasses
	return p.regex().Test(q.Path, &q.budget)
}

// mayMatch reports whether a path has the text that every match has, as "/admin" in "~/(en|de)/admin".
func (p *pathRegex) mayMatch(path string) bool {
	screen := p.screen.Load()
	if screen == nil {
		screen = new(literal.NewTextFilter([]string{p.source}, literal.Required))
		p.screen.Store(screen)
	}
	return screen.ContainsFunc(path, func(string) bool { return true })
}

// find returns the offsets of the match and its groups, like regexp.FindStringSubmatchIndex. It reuses
// the memory of m where possible.
func (p *pathRegex) find(path string, m *Match) []int {
	if p.simple != nil {
		m.offsets = m.offsets[:0]
		for range 2 * len(p.names) {
			m.offsets = append(m.offsets, -1)
		}
		if ok, decided := p.simple.match(path, m.offsets); decided && ok {
			return m.offsets
		}
	}
	found, _ := p.regex().Search(path) // cannot hit the step limit: the same path has just matched
	return found
}
