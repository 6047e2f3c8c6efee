package firewall

import (
	"regexp"
	"strings"

	"github.com/sluice-gateway/sluice/shared/protocols/seclang"
)

// Operators write their rules for some version of the Core Rule Set. This file keeps those for 4.30 and earlier working.

// pipedLists has the variables that the Core Rule Set wants with pipes, such as |GET| |POST|, by the operator that searches them.
var pipedLists = map[string]string{
	"!@within %{tx.allowed_methods}":       "TX:allowed_methods",
	"!@within %{tx.allowed_http_versions}": "TX:allowed_http_versions",
}

// pipesStep is the name of addPipes as a transformation.
const pipesStep = "addPipes"

// acceptPlainLists rewrites a rule that searches one of pipedLists in place, so that the list can also be GET POST.
// Otherwise, such a list would refuse every request.
func acceptPlainLists(rule seclang.Directive) {
	list, found := pipedLists[rule.Args[1]]
	if !found {
		return
	}
	rule.Args[1] = "!@contains %{" + strings.Replace(rule.Args[0], ":", ".", 1) + "}"
	rule.Args[0] = list
	rule.Args[2] = strings.Replace(rule.Args[2], "t:none", "t:none,t:"+pipesStep, 1)
}

// addPipes writes a list as the Core Rule Set wants it, whatever separates its entries.
func addPipes(list string) (result string, changed bool, err error) {
	isSeparator := func(r rune) bool { return strings.ContainsRune(" \t,;|", r) }

	var b strings.Builder
	b.Grow(2 * len(list))
	for entry := range strings.FieldsFuncSeq(list, isSeparator) {
		b.WriteString(" |")
		b.WriteString(entry)
		b.WriteString("|")
	}
	return b.String(), true, nil
}

// formerLists has the files of words that the Core Rule Set has replaced with a pattern, and the rule that has the pattern.
var formerLists = map[string]int{"scanners-user-agents.data": 913100, "windows-powershell-commands.data": 932120}

var listOperator = regexp.MustCompile(`(?i)^(!?)@(?:pmf|pmFromFile)\s+(\S+)\s*$`)

// replaceFormerList returns an operator that reads one of formerLists as its pattern, and any other as it is.
func replaceFormerList(operator string) string {
	parts := listOperator.FindStringSubmatch(operator)
	if parts == nil {
		return operator
	}
	id, found := formerLists[parts[2]]
	if !found {
		return operator
	}

	for _, s := range bundled().apiCore() {
		if s.rule != nil && s.rule.id == id {
			return parts[1] + s.first.Args[1]
		}
	}
	return operator
}
