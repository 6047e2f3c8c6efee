package firewall

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/protocols/seclang"
)

// adaptOwnRules rewrites checked directives in place, so that they keep their meaning beside the decoded URL and the checkpoints.
func adaptOwnRules(directives []seclang.Directive) {
	var chain []seclang.Action // the actions of the chain so far
	for _, d := range directives {
		actions, _ := d.Actions() // checkDirective has read them
		chain = append(chain, actions...)

		if d.Is("SecRule") {
			d.Args[1] = replaceFormerList(d.Args[1])
			if !urlTargets.MatchString(d.Args[0]) { // or ?x=%0A/health would meet a rule for ^/health
				d.Args[1] = anchorToLines(d.Args[1])
			}
			addEscapedForms(d, chain)
		}
		if countActions(actions, "skip") > 0 {
			countCheckpoints(d)
		}
		if countActions(actions, "chain") == 0 {
			chain = nil
		}
	}
}

// decodedVariables have the URL after decoding. TX has each as it is forwarded, under its name after escapedPrefix.
var decodedVariables = []string{"request_uri", "request_line", "query_string"}

const escapedPrefix = "escaped_"

var (
	urlTargets = regexp.MustCompile(`(?i)^(?:(?:request_(?:uri|line|filename|basename)|query_string|path_info)(?:\||$))+$`)
	// patternStart matches what precedes a regular expression, which is the default operator.
	patternStart = regexp.MustCompile(`(?i)^(?:@rx\s+)?`)
)

// anchorToLines returns an operator in which ^ and $ match at each line, as in ModSecurity 3. A negated pattern describes
// the whole value, and so stays as it is.
func anchorToLines(operator string) string {
	start := patternStart.FindString(operator)
	isOther := strings.HasPrefix(operator, "!") || strings.HasPrefix(strings.TrimSpace(operator), "@")
	if start == "" && isOther {
		return operator
	}
	return start + "(?m)" + operator[len(start):]
}

// escapeOperand matches an operator that looks for escapes, such as "@contains %2e", "@rx %[0-9a-f]{2}" or a + for a space.
var escapeOperand = regexp.MustCompile(
	`(?i)%(?:[0-9a-f[(]|\\[dw])|^!?@validateUrlEncoding|\\\+|^!?@(?:contains|streq|strmatch|beginsWith|endsWith|within|pm)\s.*\+`,
)

// addEscapedForms adds the escaped URL to the targets of a rule that looks for escapes or denies, so that a denial holds for both spellings.
// An operator that describes what is valid gets only the forwarded form, since the decoded one has spaces and any other byte.
func addEscapedForms(rule seclang.Directive, chain []seclang.Action) {
	denies := countActions(chain, "deny")+countActions(chain, "drop")+countActions(chain, "block") > 0
	seeksEscapes := escapeOperand.MatchString(rule.Args[1])
	describesValid := strings.HasPrefix(rule.Args[1], "!") || strings.HasPrefix(strings.ToLower(rule.Args[1]), "@validate")
	scores := countActions(chain, "setvar") > 0 // a second form would count twice
	deniesWithoutDoubleCount := denies && (!scores || describesValid)
	if !seeksEscapes && !deniesWithoutDoubleCount {
		return
	}

	targets := splitTargets(rule.Args[0])
	if !slices.ContainsFunc(targets, func(target string) bool { return containsFold(decodedVariables, target) }) {
		return
	}
	for i, target := range targets {
		forwarded := "TX:" + escapedPrefix + strings.ToLower(target)
		switch {
		case !containsFold(decodedVariables, target):
		case describesValid:
			targets[i] = forwarded
		case denies && strings.EqualFold(target, "REQUEST_URI"):
			targets[i] += "|REQUEST_URI_RAW"
		default:
			targets[i] += "|" + forwarded
		}
	}
	rule.Args[0] = strings.Join(targets, "|")
}

var skipAction = regexp.MustCompile(`(?i)((?:^|,)\s*skip\s*:\s*'?)([0-9]{1,9})\b`)

// countCheckpoints doubles the action skip, because each rule that it skips has a checkpoint before it.
func countCheckpoints(d seclang.Directive) {
	last := len(d.Args) - 1
	d.Args[last] = skipAction.ReplaceAllStringFunc(d.Args[last], func(action string) string {
		parts := skipAction.FindStringSubmatch(action)
		n, _ := strconv.Atoi(parts[2]) // it has only digits
		return parts[1] + strconv.Itoa(2*n)
	})
}
