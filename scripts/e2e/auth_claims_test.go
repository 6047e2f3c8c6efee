package e2e

import (
	"slices"
	"testing"
)

var (
	claimHeader    = object{"name": "request-transformer", "config": object{"add": object{"headers": []string{"X-User:$(access_token.claims.iss)"}}}}
	claimCondition = object{"name": "request-termination", "condition": `access_token.claims.iss == "k"`}
)

func TestClaimsInTemplatesAndConditions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.addService("up", newEcho(t, "up").URL, "/up")
	c.must("POST", "/plugins", form("name", "jwt"), 201)
	c.must("POST", "/consumers", form("username", "bob"), 201)
	c.must("POST", "/consumers/bob/jwt", form("key", "k", "secret", "old"), 201)

	// {"iss":"k"}, signed with the secret "old".
	const target = "/up?jwt=eyJhbGciOiJIUzI1NiJ9.eyJpc3MiOiJrIn0.mkRQite3U2AIhXwh_dYAlcyPp4iAUWWSK3B3AMWgD5k"
	expectUser := func(want ...string) {
		t.Helper()
		if got := n.must("GET", target, nil, 200, headers{"X-User", "root"}).echoed(t).Headers["X-User"]; !slices.Equal(got, want) {
			t.Errorf("the upstream got the user %q, want %q", got, want)
		}
	}

	c.must("POST", "/services/up/plugins", claimHeader, 201, waitForAll)
	expectUser("k")
	c.must("POST", "/routes/up/plugins", object{"name": "request-transformer"}, 201, waitForAll)
	expectUser()

	c.must("POST", "/plugins", object{"name": "bot-detection", "condition": claimCondition["condition"]}, 400)
	c.must("POST", "/plugins", claimCondition, 201, waitForAll)
	n.must("GET", target, nil, 503)
	n.must("GET", "/up", nil, 401)
}

func TestUpgradeFromReleaseRefusesClaims(t *testing.T) {
	c := newCluster(t, 0)
	c.dir = releaseBinaries(t)
	c.joinNode(c.must("POST", "/clustering/tokens", object{}, 201).text("join"))
	c.addService("up", newEcho(t, "up").URL, "/up")

	expectAllWords(t, string(c.must("POST", "/plugins", claimHeader, 409).body), "plugins:request-transformer.config(claims)")
	expectAllWords(t, string(c.must("POST", "/plugins", claimCondition, 409).body), "plugins.condition(claims)")
	c.must("POST", "/plugins", object{"name": "request-transformer", "condition": "has(http.queries.access_token)"}, 201, waitForAll)
}
