package controlplane

import (
	"fmt"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

// A rollback can pass a name from one workspace to another. Permissions stay with their workspace.
func TestRollbackOfRenamesKeepsTenantsApart(t *testing.T) {
	t.Parallel()
	const a, b = "PUT /workspaces/0a0a0a0a-0000-4000-8000-000000000000 ", "PUT /workspaces/0b0b0b0b-0000-4000-8000-000000000000 "
	const third = "PUT /workspaces/0c0c0c0c-0000-4000-8000-000000000000 "

	root := openLoginPlane(t, "basic-auth").browser()
	root.logIn(200, "kong_admin:root")
	root.send(200, a+`{"name":"a"}`)
	root.send(200, b+`{"name":"b"}`)

	tokens := map[string][]string{}
	for _, name := range []string{"a", "b"} {
		root.send(201, "POST /"+name+`/rbac/roles {"name":"ci"}`)
		root.send(201, "POST /"+name+`/rbac/roles/ci/endpoints {"endpoint":"*","actions":"read"}`)
		root.send(201, fmt.Sprintf(`POST /%s/rbac/users {"name":"ci","user_token":%[1]q}`, name))
		_, token, err := root.tokens.CreateToken(t.Context(), access.TokenRequest{Name: name, Role: access.Editor, Workspace: name})
		if err != nil {
			t.Fatal(err)
		}
		tokens[name] = []string{name, token}
	}

	for _, renames := range [][]string{
		{a + `{"name":"c"}`},
		{a + `{"name":"c"}`, b + `{"name":"a"}`},
		{a + `{"name":"c"}`, b + `{"name":"a"}`, a + `{"name":"b"}`},
		{a + `{"name":"c"}`, third + `{"name":"a"}`},
	} {
		before, err := root.store.Position()
		if err != nil {
			t.Fatal(err)
		}

		for _, request := range renames {
			root.send(200, request)
		}
		root.send(200, fmt.Sprintf("POST /history/%d/restore", before.Revision))

		for own, other := range map[string]string{"a": "b", "b": "a"} {
			for _, token := range tokens[own] {
				root.send(200, "GET /"+own+"/services", "Kong-Admin-Token", token)
				root.send(403, "GET /"+other+"/services", "Kong-Admin-Token", token)
			}
		}
		if t.Failed() {
			t.Fatalf("after the rollback of %q", renames)
		}
	}
}
