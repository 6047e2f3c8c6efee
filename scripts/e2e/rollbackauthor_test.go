package e2e

import (
	"strings"
	"testing"
)

func TestRollbackSkipsWhatTheGatewayWrote(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.addProtectedAPI()
	c.must("POST", "/routes/api/plugins", object{"name": "session", "config": object{"storage": "kong"}}, 201, waitForAll)
	c.must("PATCH", "/services/api", object{"port": 1}, 200, waitForAll)
	for range 110 { // more sessions than a page of the history has
		n.must("GET", "/api?apikey=kept", nil, 502)
	}
	awaitEqual(t, "the author of the newest revision", "gateway", func() any { return c.get("/history?size=1").list("data")[0]["author"] })
	expectAllWords(t, c.mustCommand("history", "--all", "--limit", "1"), "gateway", "session")
	if out := c.mustCommand("history", "--limit", "1"); !strings.Contains(out, "update service api") {
		t.Errorf("history printed %q, want the update of the service", out)
	}

	expectAllWords(t, c.mustCommand("rollback", "--yes"), "update service api", "0 to create, 1 to update, 0 to delete")
	n.get("/api?apikey=kept")
}
