package condition_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

type fixedClaims pdk.Claims

func (c *fixedClaims) Claims(pdk.View, string) pdk.Claims { return pdk.Claims(*c) }

func TestClaims(t *testing.T) {
	q := sampleRequest()
	q.Exchange.SetClaims(&fixedClaims{
		`{"sub":"root","sub":"ann","id":9007199254740993,"score":1.5,"on":true,"none":null,"email":null,"a":{"b":1,"c":null},"a.b":2}`,
		"",
		`{"sub":"other","email":"a@b.test","realm":{"roles":["editor"]}}`,
	}, "")

	for source, names := range map[string]string{
		`$.sub == "ann" && $["email"].endsWith("b.test") && $.on`:                          "email on sub",
		`$.id == 9007199254740993 && $.id - 1 == 9007199254740992 && $.score > 1`:          "id score",
		`$.a.b == 1 && $["a.b"] == 2 && !has($.a.c)`:                                       "a a.b",
		`!has($.none) && !("absent" in $) && "sub" in $`:                                   "absent none sub",
		`has($.realm) && has($.realm.roles) && "editor" in $.realm.roles`:                  "realm",
		`default($.absent.roles == 1, true)`:                                               "absent",
		`size($) == 8 && $.exists(name, $[name] == "ann")`:                                 "*",
		`!has(http.queries.access_token) && http.queries["access_token.claims.a"] == null`: "",
	} {
		source = strings.ReplaceAll(source, "$", "access_token.claims")
		c, err := condition.Compile(source)
		if err != nil {
			t.Errorf("%s: %v", source, err)
			continue
		}
		if ok, err := c.Eval(q, nil); !ok {
			t.Errorf("%s: got false, %v", source, err)
		}
		if got := strings.Join(c.Claims(), " "); got != names || condition.ReadsClaims(source) != (names != "") {
			t.Errorf("%s: names the claims %q, want %q", source, got, names)
		}
	}

	for _, source := range []string{`access_token.claim.sub == "a"`, `access_token.token == "a"`, `access_token == null`} {
		if _, err := condition.Compile(source); err == nil {
			t.Errorf("Compile(%s) = nil, want an error", source)
		}
	}
}
