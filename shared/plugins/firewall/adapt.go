package firewall

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/plugins/firewall/internal/lazydfa"
	"github.com/sluice-gateway/sluice/shared/protocols/seclang"
)

// adaptCoreRule applies the defaults for APIs that SecLang cannot express to a directive of the Core Rule Set. The rules
// keep their IDs, and so their exclusions.
func adaptCoreRule(d seclang.Directive) seclang.Directive {
	if !d.Is("SecRule") {
		return d
	}
	d.Args = slices.Clone(d.Args)
	acceptPlainLists(d)

	switch operator := d.Args[1]; {
	case operator == "@pmFromFile restricted-files.data", operator == "@pmFromFile ai-critical-artifacts.data":
		d.Args[1] = "@rx " + wholeNamesPattern(strings.TrimPrefix(operator, "@pmFromFile "))
	case operator == "@pmFromFile lfi-os-files.data":
		d.Args[2] = strings.Replace(d.Args[2], "t:normalizePathWin", "t:normalizePathWin,t:"+dottedNamesStep, 1)
	case strings.HasPrefix(operator, `@rx (?i)\[?\$(?:`):
		// 942290 lists MongoDB's operators. $expand is not $exp, and $top=5 and /$count are OData's. $notIn is Sequelize's.
		operators := strings.TrimSuffix(strings.TrimPrefix(operator, `@rx (?i)\[?`), `\b\]?`)
		d.Args[1] = `@rx (?i)(?:^|[^/])` + operators + `(?:[^\w=]|$|(?-i:[A-Z][a-z]))`
	case hasAction(d, "id", shellRules...):
		d.Args[1] = adaptShellOperator(operator)
	case strings.HasPrefix(operator, coreClosingTag):
		d.Args[1] = latinClosingTag
	}

	if hasActions := len(d.Args) > 2; hasActions {
		d.Args[2] = adaptUnicodeSteps(d)
		d.Args[2] = adaptCallSteps(d)
	}
	return d
}

// asStock returns a directive of the Core Rule Set as Include loads it.
func asStock(d seclang.Directive) seclang.Directive {
	if d.Is("SecRule") {
		d.Args = slices.Clone(d.Args)
		acceptPlainLists(d)
		d.Args[1] = anchorToLines(strings.ReplaceAll(d.Args[1], coreGap, commandGap))
	}
	return d
}

// dottedNamesStep is the name of hideDottedNames as a transformation.
const dottedNamesStep = "hideDottedNames"

// dottedName matches an entry of lfi-os-files.data within an ordinary name, such as anthropic.claude-v2, django.models or org.eclipse/jetty.
var dottedName = regexp.MustCompile(`(?i)\w(?:\.claude|go\.(?:mod|sum)|\.(?:bundle|eclipse|gradle|mongodb|redhat)/)`)

// hideDottedNames replaces the dot of each dottedName.
func hideDottedNames(text string) (result string, changed bool, err error) {
	if !dottedNameDFA.MayMatch(text, &lazydfa.Budget{}) {
		return text, false, nil
	}
	result = dottedName.ReplaceAllStringFunc(text, func(name string) string { return strings.Replace(name, ".", "_", 1) })
	return result, result != text, nil
}

// dottedNameDFA rules out most values far faster than dottedName.
var dottedNameDFA = automata.DFA(dottedName.String())

// hasAction reports whether a directive has an action with one of some values.
func hasAction(d seclang.Directive, name string, values ...string) bool {
	actions, _ := d.Actions() // groupStatements has read them
	return slices.ContainsFunc(actions, func(a seclang.Action) bool { return a.Is(name) && slices.Contains(values, a.Value) })
}

// wholeNamesPattern turns a list of the Core Rule Set into a pattern for paths. An entry must not begin or end within a word,
// and a leading dot does not match as an extension: .git/ matches /.git/config, but not /shop.git/info/refs.
func wholeNamesPattern(list string) string {
	byStart := map[string][]string{}
	for _, entry := range listEntries(list) {
		pattern := regexp.QuoteMeta(strings.TrimPrefix(entry, "/"))
		isDump := strings.HasPrefix(entry, ".sql.")
		if last := entry[len(entry)-1]; last >= 'a' && last <= 'z' && !isDump {
			pattern += `(?:[^a-z]|$)`
		}

		start := `[^a-z0-9]`
		switch {
		case isDump, entry == ".env", strings.HasPrefix(entry, ".ht"): // these are extensions too
			start = ""
		case entry == "/proc/", entry == "/sys/": // Vault has /v1/sys/
			start = "^/"
		case entry[0] == '/':
			start = "/"
		}
		byStart[start] = append(byStart[start], pattern)
	}

	var groups []string
	for _, start := range slices.Sorted(maps.Keys(byStart)) {
		groups = append(groups, start+"(?:"+strings.Join(byStart[start], "|")+")")
	}
	return "(?i)" + strings.Join(groups, "|")
}
