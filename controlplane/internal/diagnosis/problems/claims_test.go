package problems

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestClaimsNeedAnEarlierLogin(t *testing.T) {
	t.Parallel()
	const (
		reads       = `,"condition":"has(access_token.claims.sub)"`
		transformer = `"name":"request-transformer","config":{"add":{"headers":["A:$(access_token.claims.sub)"]}}`
	)
	c := newChecker(t)
	for _, row := range []struct {
		login, plugin      string
		isRefused, isFound bool
	}{
		{"jwt", `"name":"request-termination"` + reads, false, false},
		{"jwt", `"name":"ip-restriction"` + reads, false, false},
		{"jwt", `"name":"key-auth"` + reads, false, false},
		{"jwt", transformer, false, false},
		{"jwt", `"name":"bot-detection","ordering":{"after":{"access":["jwt"]}}` + reads, false, false},
		{"jwt", `"name":"bot-detection"` + reads, true, true},
		{"key-auth", `"name":"jwt"` + reads, true, true},
		{"openid-connect", `"name":"key-auth"` + reads, false, true},
		{"key-auth", `"name":"request-termination"` + reads, false, true},
		{"key-auth", transformer, false, true},
	} {
		body := "{" + row.plugin + "}"
		o, _ := schema.DecodeObject([]byte(body))
		if got := Mistakes(c.o.Plugins, c.o.Kinds.ByKind(kindPlugins), o, ""); (len(got) > 0) != row.isRefused {
			t.Errorf("%s: got the mistakes %v, want refused = %t", body, got, row.isRefused)
		}

		found := idsWith(drafted(t, c, []string{`routes r {}`, `plugins login {"name":"` + row.login + `"}`, "plugins p " + body}), "false_condition")
		if (len(found) > 0) != row.isFound {
			t.Errorf("%s beside %s: got the problem for %v, want found = %t", body, row.login, found, row.isFound)
		}
	}
}
