package modsecurity_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestMultipartFlags(t *testing.T) {
	const (
		lfLine = "0 checks of MULTIPART_LF_LINE"
		bad    = `SecRule ARGS "@streq bad" "id:9,phase:2,deny"`
	)
	for name, c := range map[string]struct {
		text string
		// want is the status for a=bad. Any other request passes.
		want    int
		omitted string
	}{
		"alone":          {`SecRule MULTIPART_LF_LINE "!@eq 0" "id:1,phase:2,deny"`, 200, lfLine},
		"lower case":     {`SecRule multipart_lf_line "@eq 0" "id:1,phase:2,deny"`, 200, lfLine},
		"counted":        {`SecRule &MULTIPART_LF_LINE "@eq 1" "id:1,phase:2,deny"`, 200, lfLine},
		"in a list":      {`SecRule MULTIPART_LF_LINE|ARGS|MULTIPART_DATA_AFTER "bad" "id:1,phase:2,deny"`, 403, "0 checks of MULTIPART_DATA_AFTER, "},
		"after a comma":  {`SecRule ARGS,MULTIPART_LF_LINE "@unconditionalMatch" "id:1,phase:2,pass"` + "\n" + bad, 403, lfLine},
		"in a chain":     {`SecRule ARGS bad "id:1,phase:2,allow,chain" SecRule MULTIPART_LF_LINE "@eq 1" ` + bad, 403, lfLine},
		"skipped":        {`SecAction id:1,phase:2,skip:1 SecRule MULTIPART_LF_LINE "@eq 1" "id:2,phase:2,deny" ` + bad, 403, lfLine},
		"in an update":   {bad + ` SecRuleUpdateTargetById 9 MULTIPART_LF_LINE`, 403, lfLine},
		"in ctl":         {`SecAction id:1,ctl:ruleRemoveTargetById=9;MULTIPART_LF_LINE ` + bad, 403, lfLine},
		"in an operator": {`SecRule ARGS "@streq x%{MULTIPART_LF_LINE}" "id:1,phase:2,deny"`, 200, lfLine},
		"in setvar":      {`SecAction id:1,setvar:tx.a=%{MULTIPART_LF_LINE} ` + bad, 403, lfLine},
		"in a message":   {`SecRule ARGS bad "id:1,phase:2,deny,msg:'SM %{MULTIPART_SEMICOLON_MISSING}'"`, 403, "0 checks of MULTIPART_SEMICOLON_MISSING"},
		"updated msg":    {bad + ` SecRuleUpdateActionById 9 "msg:'%{MULTIPART_SEMICOLON_MISSING}'"`, 403, "0 checks of MULTIPART_SEMICOLON_MISSING"},
		"stock boundary": {`SecRule MULTIPART_UNMATCHED_BOUNDARY "@eq 1" "id:200004,phase:2,deny"`, 200, "0 checks of MULTIPART_UNMATCHED_BOUNDARY"},
		"stock strict": {
			`SecRule MULTIPART_STRICT_ERROR "!@eq 0" "id:200003,phase:2,deny,msg:'LF %{MULTIPART_LF_LINE}'"`, 200, "0 checks of MULTIPART_STRICT_ERROR",
		},
		"strict in a list": {`SecRule MULTIPART_STRICT_ERROR|ARGS bad "id:1,phase:2,deny"`, 403, "0 checks of MULTIPART_STRICT_ERROR"},
		"no flag":          {`SecRule MULTIPART_FILENAME|ARGS:MULTIPART_LF_LINE|ARGS "bad|MULTIPART_LF_LINE" "id:1,phase:2,deny"`, 403, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := mustTranslate(t, on+c.text)
			if diff := cmp.Diff([]int{200, c.want}, statuses(t, f, "a=ok", "a=bad")); diff != "" {
				t.Errorf("statuses (-want +got):\n%s", diff)
			}
			checkOmissions(t, f, c.omitted)
		})
	}
}
