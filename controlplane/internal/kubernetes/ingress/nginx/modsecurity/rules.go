package modsecurity

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/nginxconf/seclang"
)

var (
	denyingActions    = []string{"deny", "drop", "block", "redirect"}
	disruptiveActions = append([]string{"pass", "allow"}, denyingActions...)

	phaseNumbers = map[string]string{"request": "2", "response": "4", "logging": "5"}
)

// These match actions, written as name:value.
var (
	loggingAction  = regexp.MustCompile(`(?i)^(?:ctl:(?:auditEngine|auditLogParts|debugLogLevel)=|sanitise)`)
	responseAction = regexp.MustCompile(`(?i)^ctl:responseBody`)
	parserAction   = regexp.MustCompile(`(?i)^ctl:requestBodyProcessor=`)
	engineOnAction = regexp.MustCompile(`(?i)^ctl:ruleEngine=\W*On`)
	bodyRuleAction = regexp.MustCompile(`(?i)^ctl:ruleRemoveById=20000[2-7]$`)
	oldLevelAction = regexp.MustCompile(`(?i)^setvar:(tx\.(?:executing_)?paranoia_level)=`)
)

// bodyErrorVariable matches what the rules of modsecurity.conf test to refuse a body that cannot be parsed.
var bodyErrorVariable = regexp.MustCompile(`(?i)^(?:REQBODY_ERROR|MULTIPART_STRICT_ERROR|MULTIPART_UNMATCHED_BOUNDARY|TX:/\^MSC_/)$`)

func hasAction(actions []seclang.Action, names ...string) bool {
	return slices.ContainsFunc(actions, func(a seclang.Action) bool { return slices.ContainsFunc(names, a.Is) })
}

func valueOf(actions []seclang.Action, name string) (value string) {
	for _, a := range actions {
		if a.Is(name) {
			value = a.Value
		}
	}
	return value
}

func phaseOf(actions []seclang.Action) string {
	phase := strings.ToLower(valueOf(actions, "phase"))
	return cmp.Or(phaseNumbers[phase], phase, "1")
}

func isLate(phase string) bool { return phase == "3" || phase == "4" || phase == "5" }

// addRule adds a rule and those that are chained to it.
func (t *translation) addRule(source string, chain []seclang.Directive) error {
	first, err := chain[0].Actions()
	if err != nil {
		return err
	}
	switch {
	case concernsResponse(chain, first):
		t.omit(source, "rule "+valueOf(first, "id"), noResponses)
		return nil
	case len(chain) == 1 && len(first) > 0 && bodyErrorVariable.MatchString(chain[0].Args[0]) && hasAction(first, denyingActions...):
		t.refusesBodyErrors = true // the plugin does that by itself
		return nil
	}

	for i, d := range chain {
		actions, err := d.Actions()
		if err != nil {
			return err
		}
		actions = t.supportedActions(source, actions)
		if i == 0 {
			actions = withModSecurityDefaults(actions)
		}
		t.rules = append(t.rules, statement{withActions(d, actions), source})
	}
	return nil
}

// concernsResponse reports whether a rule runs after the backend has responded, unless it denies by the request alone.
// That is access control, so it stays for the plugin to refuse.
func concernsResponse(chain []seclang.Directive, actions []seclang.Action) bool {
	readsResponse := slices.ContainsFunc(chain, func(d seclang.Directive) bool {
		return len(d.Args) > 0 && strings.Contains(strings.ToUpper(d.Args[0]), "RESPONSE_")
	})
	phase := phaseOf(actions)
	canDeny := phase != "5" && hasAction(actions, denyingActions...)
	return isLate(phase) && (readsResponse || !canDeny)
}

func (t *translation) supportedActions(source string, actions []seclang.Action) (kept []seclang.Action) {
	for _, a := range actions {
		text := a.Name + ":" + a.Value
		name, _, _ := strings.Cut(strings.TrimSuffix(text, ":"), "=")
		switch {
		case loggingAction.MatchString(text):
			t.omit(source, name, noAuditLog)
			continue
		case responseAction.MatchString(text):
			t.omit(source, name, noResponses)
			continue
		case parserAction.MatchString(text): // the plugin selects the parser
			continue
		case bodyRuleAction.MatchString(text):
			t.omit(source, text, checksAllBodies)
			continue
		case engineOnAction.MatchString(text):
			t.turnsOn = true
		case oldLevelAction.MatchString(text):
			t.omit(source, name, renamed)
		}
		kept = append(kept, a)
	}
	return kept
}

// withModSecurityDefaults spells out where ModSecurity 3 differs from the plugin: a rule runs in phase 1, and takes the
// disruptive action of SecDefaultAction only with block.
func withModSecurityDefaults(actions []seclang.Action) []seclang.Action {
	if !hasAction(actions, "phase") {
		actions = append(actions, seclang.Action{Name: "phase", Value: "1"})
	}
	if !hasAction(actions, disruptiveActions...) {
		actions = append(actions, seclang.Action{Name: "pass"})
	}
	return actions
}

// withActions replaces the actions of a directive. One with the wrong number of arguments stays as it is, for the plugin to refuse.
func withActions(d seclang.Directive, actions []seclang.Action) seclang.Directive {
	position := 0
	if d.Is("SecRule") {
		position = 2
	}
	if len(d.Args) != position+1 {
		return d
	}

	items := make([]string, len(actions))
	for i, a := range actions {
		switch {
		case a.Value == "":
			items[i] = a.Name
		case strings.ContainsAny(a.Value, ", \t'"):
			items[i] = a.Name + ":'" + a.Value + "'"
		default:
			items[i] = a.Name + ":" + a.Value
		}
	}

	d.Args = slices.Clone(d.Args[:position])
	if len(items) > 0 {
		d.Args = append(d.Args, strings.Join(items, ","))
	}
	return d
}

// addDefault reads a SecDefaultAction.
func (t *translation) addDefault(s statement) error {
	actions, err := s.Actions()
	if err != nil {
		return err
	}

	actions = t.supportedActions(s.source, actions)
	switch phase := phaseOf(actions); {
	case isLate(phase):
		t.omit(s.source, s.Name, noResponses)
	case hasAction(actions, "pass") && !hasAction(actions, "t") && t.included[pluginSetup]: // it has the same default
	case t.included[pluginSetup]:
		return s.Errorf("SecDefaultAction cannot replace that of %s", coreSetup)
	default:
		s.Directive = withActions(s.Directive, withModSecurityDefaults(actions))
		t.defaults[phase] = s
	}
	return nil
}

// dropDefaults makes way for the SecDefaultAction of crs-setup.conf, which is pass in both phases.
func (t *translation) dropDefaults() {
	for _, phase := range slices.Sorted(maps.Keys(t.defaults)) {
		s := t.defaults[phase]
		actions, _ := s.Actions() // addDefault has read them
		if hasAction(actions, "t") {
			continue // ModSecurity keeps its transformations, so the plugin must refuse it
		}
		if !hasAction(actions, "pass") {
			t.omit(s.source, s.Name, replacedDefault)
		}
		delete(t.defaults, phase)
	}
}
