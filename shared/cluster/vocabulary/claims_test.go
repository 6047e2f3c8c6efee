package vocabulary

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
)

func TestClaimsNeedTheCurrentFormat(t *testing.T) {
	d := NewDetector(plugins.Bundled())
	const add = `"config":{"add":{"headers":["A:$(access_token.claims.sub)"]}}`
	for body, want := range map[string]string{
		`"name":"acl","condition":"has(access_token.claims.sub)"`:                             "plugins.condition(claims)",
		`"name":"request-transformer",` + add:                                                 "plugins:request-transformer.config(claims)",
		`"name":"request-transformer-advanced",` + add:                                        "plugins:request-transformer-advanced.config(claims)",
		`"name":"route-transformer-advanced","config":{"path":"/$(access_token.claims.sub)"}`: "plugins:route-transformer-advanced.config(claims)",
		`"name":"acl","condition":"has(http.queries.access_token)"`:                           "",
		`"name":"request-transformer","config":{"remove":{"querystring":["access_token"]}}`:   "",
	} {
		if got := strings.Join(d.ToServe("plugins", "id", []byte("{"+body+"}")).Features, " "); got != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}
