package admin_test

import (
	"strings"
	"testing"
)

func TestDeletionOfNothing(t *testing.T) {
	g := newTenants(t, nil)
	const customID = "0c0c0c0c-0000-4000-8000-000000000000"
	ann := g.wantStatus(201, g.root, `POST /consumers {"username":"ann","custom_id":"`+customID+`"}`).id()
	key := g.wantStatus(201, g.root, `POST /consumers/ann/key-auth {"key":"s3cr3t"}`).id()
	payer := g.wantStatus(201, g.root, `POST /pay/consumers {"username":"payer"}`).id()
	g.wantStatus(201, g.root, `POST /consumers {"username":"bob"}`, `POST /plugins {"name":"cors"}`)

	blind := g.createUser("blind", `"workspace":"*","endpoint":"*","actions":"delete"`)
	partial := g.createUser("partial", allowAllRule, `"workspace":"*","endpoint":"/consumers/ann","actions":"read","negative":true`)
	g.wantStatus(201, g.root, `POST /rbac/users/blind/roles {"roles":"blind"}`, `POST /rbac/users/partial/roles {"roles":"partial"}`)

	for _, c := range []struct{ token, request, want string }{
		{g.root, "/consumers/" + customID, "that is a custom_id, which the path does not take. Send DELETE /consumers/" + ann},
		{g.root, "/consumers/Ann", "none of the consumers has that username"},
		{g.root, "/consumers/" + key, "that is the id of /key-auths/" + key},
		{g.root, "/consumers/payer", "The workspace pay has one: /pay/consumers/" + payer},
		{g.root, "/key-auths/s3cr3t2", "none of the key-auths has that key"},
		{g.root, "/plugins/cors", "none of the plugins has that instance_name"},
		{g.root, "/workspaces/other", "has that name"},
		{g.root, "/rbac/users/other", "has that name"},
		{g.root, "/admin-tokens/other", "has that name"},
		{g.root, `/rbac/users/blind/roles {"roles":"partial"}`, `the role "partial"`},

		// Callers learn nothing about what they may not read.
		{blind, "/consumers/" + customID, ""},
		{blind, "/consumers/Ann", ""},
		{partial, "/consumers/" + customID, ""},
		{g.team, "/team/consumers/" + payer, ""},
		{g.team, "/team/consumers/payer", "none of the consumers has that username"},

		// Repetitions are no mistakes.
		{g.root, "/consumers/bob", ""},
		{g.root, "/consumers/bob", ""},
		{g.root, "/consumers/" + ann, ""},
		{g.root, "/key-auths/" + key, ""},
		{g.root, `/rbac/users/blind/roles {"roles":"blind"}`, ""},
		{g.root, `/rbac/users/blind/roles {"roles":"blind"}`, ""},
	} {
		got := strings.Join(g.wantStatus(204, c.token, "DELETE "+c.request).header.Values("X-Sluice-Warning"), "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") || strings.Contains(got, "s3cr3t") {
			t.Errorf("DELETE %s: got the warnings %q, want %q and no secret", c.request, got, c.want)
		}
	}
}
