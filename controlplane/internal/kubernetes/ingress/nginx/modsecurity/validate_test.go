package modsecurity_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx/modsecurity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// validatingTranslator returns a function that translates a block, and has the real plugin validate it.
func validatingTranslator(t *testing.T) func(text string) (*modsecurity.Firewall, error) {
	t.Helper()
	validator := graphtest.NewValidator(t)
	validate := func(f *modsecurity.Firewall) error {
		return validator.Validate(graph.Entity{Kind: "plugins", Fields: schema.Object{"name": "firewall", "config": f.Config}, Tenant: true})
	}
	return func(text string) (*modsecurity.Firewall, error) {
		return modsecurity.Translate([]modsecurity.Block{{Source: "0", Text: text}}, validate)
	}
}

func TestUpdatesOfMissingRules(t *testing.T) {
	const (
		crs      = modsecurity.CoreRules + "\n"
		existing = "SecRuleUpdateTargetById 942100 !ARGS:a\n"
		byRange  = "SecRuleUpdateTargetById 910000-910999 !ARGS:a\n"
		byTag    = "SecRuleUpdateTargetByTag OWASP_CRS/WEB_ATTACK/XSS !ARGS:a\n"
		byMsg    = "SecRuleUpdateTargetByMsg gone !ARGS:a\n"
	)
	validated := validatingTranslator(t)

	for name, c := range map[string]struct{ text, want, omitted string }{
		"target":       {crs + "SecRuleUpdateTargetById 910100 !ARGS:a\n" + existing, core + existing, "0 SecRuleUpdateTargetById 910100, because"},
		"action":       {crs + existing + "SecRuleUpdateActionById 910100 pass", core + existing, "0 SecRuleUpdateActionById 910100, because"},
		"range of one": {rule + "SecRuleUpdateActionById 2-2 pass", rule, "0 SecRuleUpdateActionById 2-2, because"},
		"removed rule": {rule + "SecRuleRemoveById 1\nSecRuleUpdateActionById 1 pass", rule + "SecRuleRemoveById 1\n", "0 SecRuleUpdateActionById 1, because"},
		"several": {
			rule + "SecRuleUpdateActionById 2 pass\nSecRuleUpdateActionById 1 log\nSecRuleUpdateTargetById 3 ARGS",
			rule + "SecRuleUpdateActionById 1 log\n",
			"0 SecRuleUpdateActionById 2, SecRuleUpdateTargetById 3, because",
		},
		"one rule many times": {rule + strings.Repeat("SecRuleUpdateTargetById 2 !ARGS:a\n", 100), rule, "0 SecRuleUpdateTargetById 2, because"},
		// The plugin takes these, and like ModSecurity it updates nothing.
		"range, tag and message": {crs + byRange + byTag + byMsg, core + byRange + byTag + byMsg, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := validated(c.text)
			if err != nil {
				t.Fatalf("Translate(%q): %v", c.text, err)
			}

			if got := f.Config["rules"]; got != on+c.want {
				t.Errorf("rules = %q, want %q", got, on+c.want)
			}
			checkOmissions(t, f, c.omitted)
		})
	}
}

func TestOtherFaultsAreRefused(t *testing.T) {
	validated := validatingTranslator(t)

	var many strings.Builder
	for id := range 40 {
		fmt.Fprintf(&many, "SecRuleUpdateActionById %d pass\n", id+1)
	}

	for text, want := range map[string]string{
		"SecRuleUpdateActionById 2 pass\nSecRuleUpdateTargetById 1 ARGS:/(/\n" + rule: "line 2: error parsing regexp",
		"SecRuleUpdateActionById 2 pass\nSecRuleUpdateActionById 2 pass\nScRule":      "line 2: SecRuleUpdateActionById cannot have 3 arguments",
		"SecRuleUpdateActionById 959100 pass\nScRule":                                 "line 1: SecRuleUpdateActionById cannot have 3 arguments",
		`SecRule MULTIPART_TYPO "@eq 1" "id:1,deny"`:                                  "line 1: the variable MULTIPART_TYPO",
		many.String(): "line 33: updates name more than 32",
	} {
		_, err := validated(text)
		fault, ok := errors.AsType[*modsecurity.Error](err)
		if !ok || fault.Source != "0" || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("Translate(%.80q) = %v, want %s", text, err, want)
		}
	}
}
