package firewall

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/corazawaf/coraza/v3/collection"
	"github.com/corazawaf/coraza/v3/types/variables"
)

// The variables that an exclusion of each kind covers. A name is skipped together with its value.
var (
	argumentVariables = []variables.RuleVariable{
		variables.Args, variables.ArgsNames, variables.ArgsGet, variables.ArgsGetNames, variables.ArgsPost, variables.ArgsPostNames,
	}
	headerVariables = []variables.RuleVariable{variables.RequestHeaders, variables.RequestHeadersNames}
	cookieVariables = []variables.RuleVariable{variables.RequestCookies, variables.RequestCookiesNames}
)

// removal is an exclusion with the rules that it selects. It is safe for concurrent use.
type removal struct {
	rules []*rule
	// isForAll means that the exclusion names no rule or tag.
	isForAll bool
	// covered is nil if the rules are turned off.
	covered []variables.RuleVariable
	// name is in lower case.
	name    wildcard
	pattern func() *regexp.Regexp
	// path is nil if the exclusion applies to all.
	path wildcard
}

// resolveExclusions takes little time, because it runs for each config while a node applies a change. Only a write refuses an
// exclusion that selects no rule: a node must still serve it after an upgrade has removed the rule.
func resolveExclusions(exclusions []exclusion, p *program, isWrite bool) ([]removal, error) {
	removals := make([]removal, len(exclusions))
	for i, e := range exclusions {
		covered, name, err := e.target()
		selected := e.selectRules(p)
		if err == nil && isWrite && len(selected) == 0 {
			err = errors.New("no rule has this ID or tag")
		}
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", i+1, err)
		}

		removals[i] = removal{
			rules:    selected,
			isForAll: e.Rule == 0 && e.Tag == "",
			covered:  covered,
			name:     newWildcard(strings.ToLower(name)),
			pattern: sync.OnceValue(func() *regexp.Regexp {
				return regexp.MustCompile("(?is)^" + strings.ReplaceAll(regexp.QuoteMeta(name), `\*`, ".*") + "$") // JSON made it valid UTF-8
			}),
		}
		if e.Path != "" {
			removals[i].path = newWildcard(unescape(e.Path))
		}
	}
	return removals, nil
}

// wildcard is a pattern, as the texts around each of its *.
type wildcard []string

func newWildcard(pattern string) wildcard { return strings.Split(pattern, "*") }

func (w wildcard) matches(text string) bool {
	rest, found := strings.CutPrefix(text, w[0])
	if len(w) == 1 {
		return found && rest == ""
	}

	last := len(w) - 1
	for i := 1; found && i < last; i++ {
		_, rest, found = strings.Cut(rest, w[i])
	}
	return found && strings.HasSuffix(rest, w[last])
}

// coversPath reports whether the exclusion applies to a request. An exclusion with a path never applies to an ambiguous path.
func (r *removal) coversPath(path string) bool {
	return r.path == nil || (r.path.matches(path) && !isAmbiguous(path))
}

// removeRules applies the exclusions that have no name.
func (in *inspection) removeRules() {
	for _, r := range in.removals {
		if r.covered != nil || !r.coversPath(in.path) {
			continue
		}
		for _, rule := range r.rules {
			in.tx.RemoveRuleByID(rule.id)
		}
	}
}

// hideNames applies the exclusions that match a name in one part of the request. Exclusions that match no name
// are skipped, so that they do not slow down the rules.
func (in *inspection) hideNames(covered []variables.RuleVariable, part collection.Collection) {
	names := sync.OnceValue(func() (lower []string) {
		for _, value := range part.FindAll() {
			lower = append(lower, strings.ToLower(value.Key()))
		}
		return lower
	})

	for i := range in.removals {
		r := &in.removals[i]
		if slices.Equal(r.covered, covered) && r.coversPath(in.path) && slices.ContainsFunc(names(), r.name.matches) {
			in.hide(r)
		}
	}
}

func (in *inspection) hide(r *removal) {
	for _, rule := range r.rules {
		for _, variable := range r.covered {
			if rule.reads[variable] || in.program.updated[variable] {
				in.tx.RemoveRuleTargetByID(rule.id, variable, "", r.pattern())
			}
		}
	}

	if r.isForAll {
		in.hidden = append(in.hidden, r)
	}
}

// isHidden reports whether no rule sees the values of a name. It is false for a non-ASCII name, because Coraza folds the case of
// such names differently.
func (in *inspection) isHidden(variable variables.RuleVariable, name string) bool {
	return slices.ContainsFunc(in.hidden, func(r *removal) bool {
		return slices.Contains(r.covered, variable) && isASCII(name) && r.pattern().MatchString(name)
	})
}

// target returns the part of a request that the exclusion is limited to, if any.
func (e *exclusion) target() (covered []variables.RuleVariable, name string, _ error) {
	name = e.Argument + e.Header + e.Cookie
	switch {
	case e.Rule != 0 && e.Tag != "":
		return nil, "", errors.New("expected only one of rule and tag")
	case name == "" && e.Rule == 0 && e.Tag == "" && e.Path == "":
		return nil, "", errors.New("expected a rule, tag, argument, header, cookie or path")
	case name == "":
		return nil, "", nil
	case name == e.Argument:
		return argumentVariables, name, nil
	case name == e.Header:
		return headerVariables, name, nil
	case name == e.Cookie:
		return cookieVariables, name, nil
	}
	return nil, "", errors.New("expected only one of argument, header and cookie")
}

func (e *exclusion) selectRules(p *program) []*rule {
	switch {
	case e.Rule == 0:
		return p.tagged[e.Tag]
	case p.rules[e.Rule] != nil:
		return []*rule{p.rules[e.Rule]}
	}
	return nil
}
