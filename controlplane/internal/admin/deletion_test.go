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
		{g.root, "/consumers/anne", "none of the consumers has that username"},
		{g.root, "/consumers/" + key, "that is the id of /key-auths/" + key},
		{g.root, "/key-auths/s3cr3t2", "none of the key-auths has that key"},
		{g.root, "/plugins/jwt", "none of the plugins has that instance_name"},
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

func TestDeletionThatMeantAnotherEntity(t *testing.T) {
	g := newTenants(t, nil)
	create := func(request string) string { return g.wantStatus(201, g.root, "POST "+request).id() }
	ann := create(`/consumers {"username":"ann","custom_id":"42"}`)
	mac := create(`/consumers {"username":"McÉwan"}`)
	key := create(`/consumers/ann/key-auth {"key":"s3cr3t"}`)
	acl := create(`/consumers/ann/acls {"group":"gold"}`)
	payer := create(`/pay/consumers {"username":"payer"}`)
	create(`/pay/consumers/payer/key-auth {"key":"s3cr3t2"}`)
	service := create(`/services {"name":"myAPI","host":"h"}`)
	cors := create(`/services/myAPI/plugins {"name":"cors"}`)
	user := create(`/rbac/users {"name":"Uma","user_token":"0123456789012345678901234"}`)

	for path, want := range map[string]string{
		"/consumers/42":                "that is a custom_id, which the path does not take. Send DELETE /consumers/" + ann,
		"/consumers/42/key-auth/k":     "that is a custom_id, which the path does not take. In its place, write " + ann,
		"/consumers/Ann":               `as \"ann\". Send DELETE /consumers/` + ann,
		"/consumers/mc%C3%A9wan":       mac,
		"/services/MyApi":              service,
		"/key-auths/S3CR3T":            key,
		"/plugins/cors":                cors,
		"/services/myAPI/plugins/cors": cors,
		"/consumers/payer":             "The workspace pay has one: /pay/consumers/" + payer,
		"/consumers/" + payer:          "/pay/consumers/" + payer,
		"/team/acls/" + acl:            "/default/acls/" + acl,
		"/workspaces/Pay":              `as \"pay\"`,
		"/rbac/users/uma":              "/rbac/users/" + user,
		"/admin-tokens/DEV":            `the name \"dev\"`,
	} {
		g.wantStatus(404, g.root, "DELETE "+path).wantBody(want).wantAbsent("s3cr3t")
	}
	g.wantStatus(404, g.root, "POST /batch "+batchBody("DELETE /consumers/MCÉWAN")).wantBody(mac)
	g.wantStatus(204, g.root, "DELETE /team/consumers/MCÉWAN", "DELETE /team/plugins/cors")

	// The index of names follows later writes.
	g.wantStatus(200, g.root, `PATCH /consumers/`+mac+` {"username":"MacLeod"}`)
	g.wantStatus(204, g.root, "DELETE /consumers/MCÉWAN")
	g.wantStatus(404, g.root, "DELETE /consumers/macleod")
	g.wantStatus(204, g.root, "DELETE /consumers/MacLeod", "DELETE /consumers/MacLeod", "DELETE /consumers/macleod")

	// A caller who sees keys masked cannot test one.
	revoker := g.createUser("revoker", `"workspace":"default","endpoint":"*","actions":"delete"`)
	g.wantStatus(201, g.root, `POST /rbac/users/revoker/roles {"roles":"revoker,read-only"}`)
	g.wantStatus(204, revoker, "DELETE /key-auths/S3CR3T", "DELETE /key-auths/s3cr3t2")
	g.wantStatus(404, revoker, "DELETE /consumers/payer")
}
