package template

import "testing"

func TestClaimsWorkOnlyInSimpleExpressions(t *testing.T) {
	for text, want := range map[string]string{
		`$(access_token.claims.sub)`:                                                   "claim",
		`a:$(headers.a or access_token["claims"]['a-b'].c)`:                            "claim",
		`access_token.claims.sub`:                                                      "other",
		`$(query_params.access_token)`:                                                 "other",
		`$(shared.access_token.claims.sub)`:                                            "other",
		`$(("access_token.claims"):upper())`:                                           "other",
		`$((function() local access_token = shared.t return access_token.user end)())`: "other",
		`$(access_token.claims)`:                                                       "refused",
		`$(access_token.claim.sub)`:                                                    "refused",
		`$(access_token.claims.roles[1])`:                                              "refused",
		`$('a'..access_token.claims.sub:upper())`:                                      "refused",
	} {
		got := "other"
		if Check(text) != nil {
			got = "refused"
		} else if ReadsClaims(text) {
			got = "claim"
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
