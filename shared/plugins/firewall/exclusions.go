package firewall

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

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

// removal turns off a rule for one request, or only hides some names of a variable from it.
type removal struct {
	rule     int
	variable variables.RuleVariable
	// names is nil for the whole rule.
	names *regexp.Regexp
}

func (r *removal) apply(tx transaction) {
	if r.names == nil {
		tx.RemoveRuleByID(r.rule)
	} else {
		tx.RemoveRuleTargetByID(r.rule, r.variable, "", r.names)
	}
}

// resolveExclusions returns at most one removal for each rule and variable. Only a write refuses an exclusion that
// selects no rule: a node must still serve it after an upgrade has removed the rule.
func resolveExclusions(exclusions []exclusion, p *program, isWrite bool) ([]removal, error) {
	patterns := map[removal][]string{}
	for i, e := range exclusions {
		covered, name, err := e.target()
		selected := e.selectRules(p)
		if err == nil && isWrite && len(selected) == 0 {
			err = errors.New("no rule has this ID or tag")
		}
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", i+1, err)
		}

		pattern := strings.ReplaceAll(regexp.QuoteMeta(name), `\*`, ".*")
		for _, r := range selected {
			if name == "" {
				patterns[removal{rule: r.id}] = nil
			}
			for _, variable := range covered {
				if key := (removal{rule: r.id, variable: variable}); r.reads[variable] || p.updated[variable] {
					patterns[key] = append(patterns[key], pattern)
				}
			}
		}
	}

	var removals []removal
	compiled := map[string]*regexp.Regexp{}
	for r, alternatives := range patterns {
		if len(alternatives) > 0 {
			pattern := "(?is)^(?:" + strings.Join(alternatives, "|") + ")$"
			if compiled[pattern] == nil {
				compiled[pattern] = regexp.MustCompile(pattern) // the names are quoted, and JSON made them valid UTF-8
			}
			r.names = compiled[pattern]
		}
		removals = append(removals, r)
	}
	return removals, nil
}

// target returns the part of a request that the exclusion is limited to, if any.
func (e *exclusion) target() (covered []variables.RuleVariable, name string, _ error) {
	name = e.Argument + e.Header + e.Cookie
	switch {
	case e.Rule != 0 && e.Tag != "":
		return nil, "", errors.New("expected only one of rule and tag")
	case name == "" && e.Rule == 0 && e.Tag == "":
		return nil, "", errors.New("expected a rule, tag, argument, header or cookie")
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

func (e *exclusion) selectRules(p *program) (selected []*rule) {
	if e.Rule != 0 {
		if r := p.rules[e.Rule]; r != nil {
			return []*rule{r}
		}
		return nil
	}

	for _, r := range p.rules {
		if e.Tag == "" || slices.Contains(r.tags, e.Tag) {
			selected = append(selected, r)
		}
	}
	return selected
}
