package firewall

import "testing"

// A rule that is written to refuse a request is reported exactly if the request passes.
func TestIdleRulesAgreeWithTheEngine(t *testing.T) {
	for _, rules := range []string{
		`SecRule ARGS "@contains BadBot" "id:1,deny"`,
		`SecRule ARGS "@contains BadBot" "id:1,log"`,
		`SecRule ARGS "@contains BadBot" "id:1,block"`,
		`SecRule ARGS "@contains BadBot" "id:1,deny,t:lowercase"`,
		`SecRule ARGS "@contains badbot" "id:1,deny,t:lowercase"`,
		`SecRule ARGS "@beginsWith bad" "id:1,deny,t:lowercase"`,
		`SecRule ARGS "@streq BadBot" "id:1,deny,t:lowercase,t:none"`,
		`SecRule ARGS "@streq BadBot" "id:1,deny,t:lowercase,multiMatch"`,
		`SecRule ARGS "!@streq BadBot" "id:1,deny,t:lowercase"`,
		`SecRule ARGS "@pm BadBot" "id:1,deny,t:lowercase"`,
		`SecRule ARGS "@rx ^BadBot$" "id:1,deny,t:lowercase"`,
		`SecRule ARGS "BadBot" "id:1,deny,t:lowercase"`,
		`SecRule ARGS "(?i)BadBot" "id:1,deny,t:lowercase"`,
		`SecRule ARGS "bad\S+" "id:1,deny,t:lowercase"`,
		`SecRule ARGS "Bad" "id:1,deny,t:none,chain"` + "\n" + `SecRule ARGS "Bot"`,
		`SecRule ARGS "Bad" "id:1,deny,chain"` + "\n" + `SecRule ARGS "Bot" "t:lowercase"`,
		`SecRule ARGS "Bad" "id:1,chain"` + "\n" + `SecRule ARGS "Bot"`,
		`SecDefaultAction "phase:2,deny"` + "\n" + `SecRule ARGS "BadBot" "id:1,block"`,
	} {
		passes := newFirewall(t, ownRules(rules)).Do(get("/?a=BadBot")).Status == 200
		if found := idleRules(rules); passes != (len(found) > 0) {
			t.Errorf("%s\npasses: %t, but the findings are %v", rules, passes, found)
		}
	}
}
