package routing

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// A guard with a condition runs if that holds in any reading. For example, an exception for "/public/" does not open "/public/..%2Forders".

// conditionPasses is the price of evaluating a condition, in passes over the path, and minConditionBytes the least.
const (
	conditionPasses   = 4
	minConditionBytes = 1024
)

// Evaluator evaluates a condition while the request has a form.
type Evaluator func(*condition.Condition, Form) (bool, error)

// HasOtherForms reports whether the condition of a config with Spellings may differ in another reading of a request.
func HasOtherForms(x *pdk.Exchange, route *plan.Route, config *plan.Instance) bool {
	s := config.Spellings
	q := &x.Request
	if s.ReadsMethod && hasOtherMethods(x) {
		return true
	}

	removed := strings.TrimSuffix(x.MatchedPrefix, "/")
	cutsWord := len(q.Path) > len(removed) && q.Path[len(removed)] != '/'
	mayBeRaw := route.Chain.Rules != nil && q.RawPath != q.Path
	return s.ReadsPath && (!isPlain(q.Path) || s.Lower != config.Condition || cutsWord || mayBeRaw)
}

// HoldsInAnotherForm reports whether the condition of a config with Spellings holds, or fails, in another form than the request's
// current one. reading is the one whose guards are running, or nil. A request with too many forms is refused.
func (s *Search) HoldsInAnotherForm(x *pdk.Exchange, route *plan.Route, reading *Reading, config *plan.Instance, eval Evaluator) bool {
	if !strings.HasPrefix(x.Request.Path, "/") {
		return false
	}
	c := conditionSearch{reader: reader{Search: s, x: x, route: route}, config: config, current: Form{x.Request.Method, x.Request.Path}}
	c.budget.allow(x.Request.RawPath)
	holds := func(f Form) bool { return c.holdsLeniently(f, eval) }
	if reading != nil {
		return slices.ContainsFunc(reading.Forms, holds)
	}

	methods := []string{c.current.Method}
	paths := []string{c.current.Path}
	if config.Spellings.ReadsMethod {
		var hasAll bool
		if methods, hasAll = appendMethods(make([]string, 0, 2), x); !hasAll {
			return true
		}
	}
	if config.Spellings.ReadsPath && !c.spellsWhatIsOdd(c.current.Path) {
		c.forwarding = c.findForwarding()
		paths, _ = c.appendPaths(paths[:0], false)
	}

	for _, method := range methods {
		if slices.ContainsFunc(paths, func(path string) bool { return holds(Form{method, path}) }) {
			return true
		}
	}
	return false
}

// conditionSearch tries one condition on the forms of a request.
type conditionSearch struct {
	reader

	config *plan.Instance
	// current is the form in which the condition is known not to hold.
	current Form
}

// spellsWhatIsOdd reports whether a path starts with a text of the condition, such as "/pkg/@a%2Fb", and has no other readings after it.
func (c *conditionSearch) spellsWhatIsOdd(path string) bool {
	return slices.ContainsFunc(c.config.Spellings.Paths, func(spelled string) bool {
		rest, isBelow := strings.CutPrefix(path, spelled)
		return isBelow && urlpath.HasReadings(spelled) && !urlpath.HasReadings(rest) && !strings.Contains(c.x.Request.RawPath, "..")
	})
}

// holdsLeniently tries a reading, and the forms that reader.eachMatch tries.
func (c *conditionSearch) holdsLeniently(f Form, eval Evaluator) bool {
	s := c.config.Spellings
	if f.Method == http.MethodHead && s.ReadsMethod && !s.NamesHEAD && c.holdsLeniently(Form{http.MethodGet, f.Path}, eval) {
		return true
	}
	if c.holdsInAnyCase(f, eval) {
		return true
	}

	trimmed, hasSlash := strings.CutSuffix(f.Path, "/")
	return hasSlash && trimmed != "" && s.ReadsPath && c.holdsInAnyCase(Form{f.Method, trimmed}, eval) && !c.spellsSlash(f.Method, trimmed, eval)
}

func (c *conditionSearch) holdsInAnyCase(f Form, eval Evaluator) bool {
	holds := func(when *condition.Condition, path string) bool {
		if !c.spend(max(conditionPasses*len(path), minConditionBytes)) {
			return false
		}
		ok, err := eval(when, Form{f.Method, path})
		return ok || err != nil
	}
	if f != c.current && holds(c.config.Condition, f.Path) {
		return true
	}

	s := c.config.Spellings
	if !s.ReadsPath {
		return false
	}
	lower := c.lower(f.Path)
	differs := lower != f.Path || (s.Lower != c.config.Condition && !s.RefusesByCase)
	return differs && holds(s.Lower, c.withWholeNames(f.Path, lower))
}

// withWholeNames returns the lower case of a path, in which a path of the condition cuts no name, as "/admin" would in "/Admin-guide".
func (c *conditionSearch) withWholeNames(path, lower string) string {
	longest := ""
	for _, p := range c.config.Spellings.Paths {
		if len(longest) < len(p) && len(p) <= len(path) && strings.EqualFold(p, path[:len(p)]) {
			longest = p
		}
	}
	if strings.HasPrefix(path, longest) || endsName(longest, path[len(longest):]) {
		return lower
	}
	hidden, _ := c.hideLastWord(lower, len(longest))
	return hidden
}

// spellsSlash reports whether a condition that holds for a path, but not with a final slash, makes an exception for the latter.
// It then also holds beside it: one for all but "/public/" holds for "/public~/", and one for only "/exact" does not for "/exact~/".
func (c *conditionSearch) spellsSlash(method, trimmed string, eval Evaluator) bool {
	s := c.config.Spellings
	endsPath := func(suffix string) bool {
		return strings.HasSuffix(suffix, "/") && strings.HasSuffix(trimmed, suffix[:len(suffix)-1])
	}
	if slices.ContainsFunc(s.Suffixes, endsPath) {
		return true
	}

	holdsFor := func(path string) bool {
		ok, err := eval(s.Lower, Form{method, path})
		return ok && err == nil
	}
	return holdsFor(c.x.Text.Concat(c.lower(trimmed), "~/")) || (s.EndsWithSlash && holdsFor("/~/"))
}
