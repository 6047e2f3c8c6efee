package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// An operator finds a false alarm in log-only mode and after a refusal, and pastes its exclusions. The client learns
// only its request ID, and nobody sees the values that matched.
func TestRuleMatches(t *testing.T) {
	t.Parallel()
	const secret = "confidential"
	const value = secret + "' or 1=1--"

	c := newEnforcingCluster(t)
	root := headers{"Kong-Admin-Token", "root"}
	addWorkspace := func(name string) headers {
		c.must("POST", "/workspaces", object{"name": name}, 201, root)
		token := c.must("POST", "/admin-tokens", object{"name": name, "role": "editor", "workspace": name}, 201, root)
		return headers{"Kong-Admin-Token", token.text("token")}
	}
	team := addWorkspace("team")
	other := addWorkspace("other")

	c.must("POST", "/team/routes", object{"name": "orders", "paths": []string{"/orders"}}, 201, team)
	c.must("POST", "/team/plugins", object{"name": "request-termination", "config": object{"status_code": 200, "message": "ok"}}, 201, team)
	plugin := "/team/plugins/" + c.must("POST", "/team/plugins", object{"name": "firewall", "log_only": true}, 201, team).text("id")
	node := c.addNode("--log_level", "debug")

	send := func(member string, status int) *response {
		t.Helper()
		return node.must("POST", "/orders", object{member: value}, status, headers{"Cookie", "session=" + value})
	}

	// show returns the exclusions that "sluice requests ID" prints for a response.
	show := func(r *response, outcome string) (exclusions []json.RawMessage) {
		t.Helper()
		id := r.header.Get("X-Kong-Request-Id")
		var record *response
		eventually(t, waitTimeout, func() error {
			record = c.try("GET", "/team/debug/requests/"+id, nil, team)
			return record.checkStatus(200)
		})
		expectAllWords(t, string(c.get("/team/debug/requests?outcome="+outcome, team).body), id)
		c.must("GET", "/other/debug/requests/"+id, nil, 404, other)
		c.must("GET", "/team/debug/requests/"+id, nil, 403, other)

		out := c.cli().must("requests", id)
		expectAllWords(t, out, "rule 942100 matched argument json.note: ", "rule 942100 matched cookie session: ")
		checkNoSecrets(t, out+string(record.body), secret)

		for _, found := range regexp.MustCompile(`exclusion: (.*)`).FindAllStringSubmatch(out, -1) {
			exclusions = append(exclusions, json.RawMessage(found[1]))
		}
		return exclusions
	}

	observed := send("note", 200)
	exclusions := show(observed, "would_refuse")

	c.must("PATCH", plugin, object{"log_only": false}, 200, team, waitForAll)
	refused := send("note", 403)
	if diff := cmp.Diff(exclusions, show(refused, "refused")); diff != "" {
		t.Errorf("exclusions (-log-only +enforced):\n%s", diff)
	}

	c.must("PATCH", plugin, object{"config": object{"exclusions": exclusions}}, 200, team, waitForAll)
	passed := send("note", 200)
	send("name", 403)

	wantBody := map[string]any{"message": "Forbidden", "request_id": refused.header.Get("X-Kong-Request-Id")}
	if diff := cmp.Diff(wantBody, refused.json()); diff != "" {
		t.Errorf("body of the refusal (-want +got):\n%s", diff)
	}
	wantHeaders := slices.Sorted(maps.Keys(passed.header))
	for _, r := range []*response{observed, refused} {
		if got := slices.Sorted(maps.Keys(r.header)); !slices.Equal(got, wantHeaders) {
			t.Errorf("a response with status %d has the headers %v, want %v as without a match", r.status, got, wantHeaders)
		}
	}

	metrics := string(node.status.get("/metrics").body)
	expectAllWords(t, metrics, `sluice_dataplane_firewall_matches_total{rule="942100"}`)
	node.stop()
	checkNoSecrets(t, fmt.Sprint(observed.header, refused.header, metrics, node.proc.Output(), c.control.proc.Output()), secret)
}
