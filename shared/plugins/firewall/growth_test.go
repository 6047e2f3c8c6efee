package firewall

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/protocols/seclang"
)

// repeatRule numbers copies of a rule that has %d for its ID.
func repeatRule(rule string, n int) string {
	var rules strings.Builder
	for id := range n {
		rules.WriteString(strings.ReplaceAll(rule, "%d", fmt.Sprint(id+1)) + "\n")
	}
	return rules.String()
}

func TestUnboundedGrowthIsRefused(t *testing.T) {
	chain := func(link string, n int) string {
		return `SecRule ARGS "." "id:1,chain"` + "\n" + strings.Repeat(link+"\n", n) + `SecRule ARGS "."`
	}

	for name, rules := range map[string]string{
		"hexEncode":            `SecRule REQUEST_URI "." "id:1` + strings.Repeat(",t:hexEncode", 26) + `"`,
		"base64Encode":         `SecRule REQUEST_URI "." "id:1` + strings.Repeat(",t:BASE64ENCODE", 20) + `"`,
		"urlEncode":            `SecRule REQUEST_URI "." "id:1` + strings.Repeat(",t:urlEncode", 9) + `,t:md5"`,
		"in a chain":           chain(`SecRule MATCHED_VAR "." "t:hexEncode,chain"`, 10),
		"all matches":          chain(`SecRule MATCHED_VARS "." "chain"`, 10),
		"between rules":        repeatRule(`SecRule MATCHED_VAR "." "id:%d,t:hexEncode"`, 10),
		"by captures":          repeatRule(`SecRule TX:0 ".*" "id:%d,capture,t:hexEncode"`, 10),
		"by stale captures":    repeatRule(`SecRule TX:0 ".*" "id:%d,capture,t:hexEncode"`+"\n"+`SecRule ARGS:x "y" "id:99,capture"`, 10),
		"by a variable":        repeatRule(`SecRule TX:a "." "id:%d,t:hexEncode,setvar:tx.a=%{MATCHED_VAR}"`, 10),
		"joined":               repeatRule(`SecAction "id:%d,setvar:tx.a=x%{tx.a}%{TX.A}"`, 10),
		"joined for each":      `SecRule ARGS "." "id:1,setvar:tx.a=%{tx.b}%{tx.b},setvar:tx.b=x%{tx.a}"`,
		"appended for each":    `SecRule ARGS "." "id:1,setvar:tx.a=%{tx.a}%{REQUEST_BODY}"`,
		"a long text for each": `SecRule ARGS "." "id:1,setvar:tx.a=%{tx.a}` + strings.Repeat("x", 3000) + `"`,
		"short ones for each":  `SecRule ARGS "." "id:1,setvar:tx.a=%{tx.a}` + strings.Repeat("%{unique_id}", 100) + `"`,
		"copied for each":      `SecRule ARGS "." "id:1,setvar:tx.%{MATCHED_VAR_NAME}=x%{REQUEST_BODY}"`,
		"more variables":       repeatRule(`SecRule TX "." "id:%d,setvar:tx.a%{MATCHED_VAR_NAME}=1"`, 10),
		"through a macro":      repeatRule(`SecAction "id:%d,setvar:tx.%{tx.n}=%{tx.a}%{tx.a}"`, 10),
		"in an operand":        `SecRule ARGS "@streq ` + strings.Repeat("%{REQUEST_BODY}", 100) + `" "id:1"`,
		"in a message":         `SecRule ARGS "." "id:1,msg:'` + strings.Repeat("%{MATCHED_VAR}", 100) + `'"`,
		"repeated targets":     `SecRule ` + strings.Repeat("ARGS|", 100) + `ARGS "." "id:1"`,
		"by an update":         `SecRule ARGS "." "id:1"` + "\n" + `SecRuleUpdateActionById 1 "t:hexEncode"`,
		"by a new target":      repeatRule(`SecRule ARGS "." "id:%d,t:hexEncode"`, 10) + `SecRuleUpdateTargetById 1-10 MATCHED_VAR`,
		"by a default's copy":  `SecDefaultAction "phase:2,pass,setvar:tx.a=%{MATCHED_VAR}"` + "\n" + repeatRule(`SecRule TX:a "." "id:%d,t:hexEncode"`, 10),
		"by a default":         `SecDefaultAction "phase:2,pass,setvar:tx.a=%{tx.a}%{tx.a}"`,
		"long chain":           chain(`SecRule ARGS "." "chain"`, maxSteps),
		"many transformation":  `SecRule ARGS "." "id:1` + strings.Repeat(",t:lowercase", maxSteps+1) + `"`,
	} {
		directives, err := seclang.Parse(rules)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if err := checkGrowth(directives); err == nil || !strings.HasPrefix(err.Error(), "line ") {
			t.Errorf("%s: got %v, want an error with its line", name, err)
		}
	}

	bomb := ruleSource{rules: `SecRule REQUEST_URI "." "id:1` + strings.Repeat(",t:hexEncode", 26) + `"`, maxValues: 1}
	if _, err := validate(bomb); err == nil || !strings.Contains(err.Error(), "line 1: the rules can make a value over 64 times") {
		t.Errorf("a write: got %v, want it refused", err)
	}
}

func TestOrdinaryRulesDoNotGrow(t *testing.T) {
	for _, rule := range []string{
		`SecRule ARGS "." "id:%d,t:sha1,t:hexEncode,setvar:tx.a=%{MATCHED_VAR}"`,
		`SecRule TX:a "." "id:%d,t:sha1,t:hexEncode,setvar:tx.a=%{MATCHED_VAR}"`,
		`SecRule ARGS "." "id:%d,t:hexEncode,t:base64Encode,setvar:tx.score=+%{tx.critical_anomaly_score}"`,
		`SecRule ARGS "(.)(.)" "id:%d,capture,setvar:tx.pair=%{TX.1}%{TX.2},logdata:'%{TX.0} in %{MATCHED_VAR_NAME}: %{MATCHED_VAR}'"`,
		`SecRule ARGS "." "id:%d,capture,setvar:tx.%{rule.id}-ATTACK-%{matched_var_name}=%{tx.0},setvar:'tx.msg=%{rule.msg}'"`,
		`SecRule REQUEST_URI "." "id:%d,setvar:'tx.allowed_methods=%{tx.allowed_methods} PUT'"`,
		`SecRule ARGS|ARGS_NAMES|REQUEST_COOKIES|!REQUEST_COOKIES:/a|b/|XML:/* "." "id:%d,t:none,t:urlDecodeUni,t:lowercase,multiMatch,chain"` + "\n" +
			`SecRule MATCHED_VARS "."`,
		`SecRuleUpdateTargetById %d !ARGS:a|ARGS_GET|TX:a`,
		`SecRule REQUEST_HEADERS:Origin "." "id:%d,setvar:'tx.a=%{tx.a} https://%{request_headers.host}'"`,
		`SecDefaultAction "phase:2,pass,setvar:tx.last=%{MATCHED_VAR_NAME}"` + "\n" + `SecRule ARGS "." "id:%d"`,
	} {
		directives, _ := seclang.Parse(repeatRule(rule, 40))
		if err := checkGrowth(directives); err != nil || len(directives) < 40 {
			t.Errorf("%s: got %v for %d directives, want no error", rule, err, len(directives))
		}
	}

	// An operator can paste any file of the Core Rule Set but that for SQL. Some of its rules collect all values that match, and
	// others read them back, for which checkGrowth finds no bound. Include loads that file too.
	for _, file := range bundled().core {
		collects := strings.HasSuffix(file.path, "SQLI.conf")
		if err := checkGrowth(file.directives); (err != nil) != collects {
			t.Errorf("%s: got %v, want a refusal: %t", file.path, err, collects)
		}
	}
}

func TestWhatRulesKeepCountsAgainstTheBudget(t *testing.T) {
	arguments := url.Values{}
	for i := range 4000 {
		arguments.Set(fmt.Sprint("a", i), "1")
	}
	request := get("/?" + arguments.Encode())
	request.MemoryBudget = 10 << 20

	for _, actions := range []string{"pass", "pass,chain,setvar:tx.a%d_%{MATCHED_VAR_NAME}=x\"\nSecRule ARGS \"@noMatch\" \"t:none"} {
		rules := repeatRule(`SecRule ARGS "@unconditionalMatch" "id:%d,phase:1,`+actions+`"`, 300)
		p := newFirewall(t, ownRules(rules))
		x := p.NewExchange(request)
		if err := p.Phases.Access(x); !errors.Is(err, pdk.ErrOverloaded) {
			t.Errorf("%s: got %v, want %v", actions, err, pdk.ErrOverloaded)
		}
	}
}
