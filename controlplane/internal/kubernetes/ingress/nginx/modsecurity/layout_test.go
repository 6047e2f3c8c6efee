package modsecurity_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestLayouts(t *testing.T) {
	const chain = `SecRule ARGS "a" "id:1,phase:2,deny,chain"` + "\n" + `SecRule ARGS "b" "t:none,chain"` + "\n" + `SecRule ARGS "c"` + "\n"
	withAction := func(action string) string { return `SecRule ARGS "a" "id:2,phase:2,` + action + `,deny"` + "\n" }

	for name, c := range map[string]struct{ text, want string }{
		"actions on the next line":  {"SecRule ARGS \"@contains bad\"\n  \"id:1,phase:2,deny\"", rule},
		"a line for each argument":  {"SecRule\nARGS\n\"@contains bad\"\n\"id:1,phase:2,deny\"\n" + rule, rule + rule},
		"after a comment":           {"SecRule ARGS \"@contains bad\" # a \"\n\n# b\n\"id:1,phase:2,deny\"", rule},
		"backslash in a comment":    {"SecAuditEngine Off # a \\\nsecruleremovebyid 2", "secruleremovebyid 2\n"},
		"after CRLF":                {"SecRule ARGS \\\r\n \"@contains bad\"\r\n \"id:1,phase:2,deny\"\r\n", rule},
		"after an escaped break":    {`SecRule ARGS "@contains bad"\r\n"id:1,phase:2,deny"`, rule},
		"in a chain":                {"SecRule ARGS\n a\n \"id:1,phase:2,deny,chain\"\nSecRule ARGS b\n \"t:none,chain\"\nSecRule ARGS c\n" + rule, chain + rule},
		"after a folded directive":  {"SecRuleEngine On SecRule ARGS \"@contains bad\"\n\"id:1,phase:2,deny\"", rule},
		"SecAction":                 {"SecAction\n \"id:1,phase:1,pass\"", "SecAction id:1,phase:1,pass\n"},
		"SecDefaultAction":          {"SecDefaultAction\n \"phase:1,deny\"", "SecDefaultAction phase:1,deny\n"},
		"update":                    {"SecRuleUpdateTargetById 1\n !ARGS:a\nsecruleremovebyid 2", "SecRuleUpdateTargetById 1 !ARGS:a\nsecruleremovebyid 2\n"},
		"continued variables":       {"SecRule ARGS|\\\n  XML a\n \"id:1,phase:2,deny,msg:\"b\"\"", `SecRule ARGS|XML "a" "id:1,phase:2,deny,msg:b"` + "\n"},
		"double quotes":             {withAction(`msg:\"a b\"`) + rule, withAction(`msg:'a b'`) + rule},
		"several values":            {withAction(`tag:\"a,pass\", logdata:" #b"`), withAction(`tag:'a,pass',logdata:' #b'`)},
		"apostrophe":                {withAction(`msg:\"it\'s\"`), withAction(`msg:'it\'s'`)},
		"double in single quotes":   {withAction(`msg:\'a \"b\" c\'`), withAction(`msg:'a \"b\" c'`)},
		"escaped in single quotes":  {withAction(`msg:\'a \\"b\\" c\'`), withAction(`msg:'a \"b\" c'`)},
		"line break in a value":     {withAction("msg:\"a\n  b \\\n  c\""), withAction(`msg:'a b c'`)},
		"value after a backslash":   {withAction("\\\n  msg:\"a b\""), withAction(`msg:'a b'`)},
		"value in an update":        {`SecRuleUpdateActionById 1 "msg:\"a b\""`, `SecRuleUpdateActionById 1 "msg:'a b'"` + "\n"},
		"operator like an action":   {`SecRule ARGS "msg:'a" "id:1,phase:2,deny,tag:',b'"`, `SecRule ARGS "msg:'a" "id:1,phase:2,deny,tag:',b'"` + "\n"},
		"operator ends with a name": {`SecRule ARGS "a,msg:" "id:1,phase:2,deny"`, `SecRule ARGS "a,msg:" "id:1,phase:2,deny"` + "\n"},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(on+c.want, mustTranslate(t, c.text).Config["rules"]); diff != "" {
				t.Errorf("rules (-want +got):\n%s", diff)
			}
		})
	}
}

func TestLayoutErrors(t *testing.T) {
	for text, want := range map[string]string{
		"SecRule ARGS\n\n a\n \"id:1,msg:\"b\nc\"\"\nSecFoo": "line 6: directive SecFoo",
		"SecAuditLog /a\nScRule ARGS a \"id:1,deny\"":        "line 2: directive ScRule",
		"SecAuditLog /a\n\"id:1,deny\"":                      "line 2: expected a directive",
		"SecRule ARGS a \"id:1,\n deny\"":                    "line 1: a quote is not closed",
		"SecRule ARGS \"a\n b\" \"id:1,deny\"":               "line 1: a quote is not closed",
		"SecRule ARGS a \"id:1,msg:\"b\n" + rule:             "line 1: expected a space after the quote",
	} {
		if _, err := translate(text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("Translate(%q) = %v, want %s", text, err, want)
		}
	}
}
