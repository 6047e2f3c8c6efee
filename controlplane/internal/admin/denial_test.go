package admin_test

import (
	"strings"
	"testing"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func (r *response) revision() string { return r.header.Get("X-Sluice-Revision") }

func (r *response) warnings() string { return strings.Join(r.header.Values("X-Sluice-Warning"), "\n") }

func (r *response) wantWarning(text string) *response {
	r.t.Helper()
	if !strings.Contains(r.warnings(), text) {
		r.t.Errorf("%s warns %q, want %q", r.request, r.warnings(), text)
	}
	return r
}

// A rollback never deletes what history cannot bring back.
func TestRollbackKeepsAWorkspaceThatHasPermissions(t *testing.T) {
	for dependent, create := range map[string]func(*tenants) (token string){
		"user inside": func(g *tenants) string {
			g.wantStatus(201, g.root,
				`POST /new/rbac/users {"name":"inside","user_token":"inside"}`,
				`POST /new/rbac/users/inside/roles {"roles":"workspace-admin"}`)
			return "inside"
		},
		"role auditor": func(g *tenants) string {
			g.wantStatus(201, g.root, `POST /new/rbac/roles {"name":"auditor"}`)
			return g.root
		},
		"the rules of role outside": func(g *tenants) string {
			return g.createUser("outside", `"workspace":"new","endpoint":"*","actions":"*"`)
		},
		"admin token ci": func(g *tenants) string {
			return g.createToken(access.TokenRequest{Name: "ci", Role: access.Editor, Workspace: "new"})
		},
	} {
		t.Run(dependent, func(t *testing.T) {
			g := newTenants(t, nil)
			before := g.wantStatus(201, g.root, `POST /services {"host":"h"}`).revision()
			g.wantStatus(201, g.root, `POST /workspaces {"name":"new"}`, `POST /workspaces {"name":"unused"}`, `POST /new/services {"host":"later.test"}`)
			token := create(g)

			g.wantStatus(200, g.root, "POST /history/"+before+"/restore").
				wantWarning(`keeping workspace "new", because a rollback does not delete ` + dependent)
			g.wantStatus(200, token, "GET /new/services").wantAbsent("later.test")
			g.wantStatus(404, g.root, "GET /workspaces/unused")
		})
	}
}

func TestRollbackDoesNotDeleteUsersToFreeAName(t *testing.T) {
	g := newTenants(t, nil)
	before := g.wantStatus(201, g.root, `POST /pay/services {"name":"s","host":"h"}`).revision()
	g.wantStatus(204, g.root, "DELETE /workspaces/pay?cascade=true")
	id := g.wantStatus(201, g.root, `POST /workspaces {"name":"pay"}`).id()
	g.wantStatus(201, g.root, `POST /pay/rbac/users {"name":"bob","user_token":"bob"}`)
	g.wantStatus(409, g.root, "POST /history/"+before+"/restore").wantBody("user bob")
	g.wantStatus(200, g.root, "PUT /workspaces/"+id+` {"name":"pay2"}`, "POST /history/"+before+"/restore", "GET /pay/services/s", "GET /pay2/rbac/users/bob")
}

const denyPayRule = `"workspace":"pay","endpoint":"*","actions":"*","negative":true`

// A request that reads or changes a workspace or its entities needs access to that workspace.
func TestNoEndpointReachesADeniedWorkspace(t *testing.T) {
	g := newTenants(t, nil)
	id := uuid.New().String()
	g.seed("/pay", id, "s3cr3t")
	workspace := g.wantStatus(200, g.root, `PATCH /workspaces/pay {"comment":"seeded"}`).id()
	g.createToken(access.TokenRequest{Name: "seeded", Role: access.Editor, Workspace: "pay"})
	denied := g.createUser("denied", allowAllRule, denyPayRule)

	state := func() (all string) {
		for _, path := range []string{"/pay/config", "/workspaces/pay", "/admin-tokens/seeded"} {
			all += g.wantStatus(200, g.root, "GET "+path).body
		}
		return all
	}
	before := state()

	for pattern := range g.api.Areas() {
		for _, value := range []string{id, workspace, "pay", "5"} {
			for _, prefix := range []string{"", "/team", "/pay"} {
				path := prefix + pathParameter.ReplaceAllString(pattern, value)
				for _, method := range []string{"GET", "POST", "PUT", "PATCH", "DELETE"} {
					query := map[string]string{"DELETE": "?cascade=true"}[method]
					w := g.send(method, path+query, denied, `{"comment":"changed"}`)
					(&response{t: t, request: method + " " + path, body: w.Body.String()}).wantAbsent("s3cr3t").wantAbsent("seeded")
				}
			}
		}
	}
	if after := state(); after != before {
		t.Errorf("the workspace changed:\n%s\n%s", before, after)
	}

	g.wantStatus(403, denied, "GET /audit/objects", "GET /clustering/data-planes", "GET /sessions", "GET /workspaces/pay/meta",
		`POST /batch {"operations":[{"method":"DELETE","path":"/workspaces/pay?cascade=true"}]}`,
		`POST /rbac/roles/denied/endpoints {"endpoint":"/audit/objects","actions":"read"}`)

	g.wantStatus(201, g.root, `POST /rbac/roles {"name":"helper"}`)
	g.wantStatus(403, denied, `POST /rbac/roles/helper/endpoints {"endpoint":"/audit/objects","actions":"read"}`,
		`POST /rbac/roles/helper/endpoints {"endpoint":"/workspaces/*","actions":"delete"}`)

	g.wantStatus(200, denied, "PUT /workspaces/other {}", "GET /workspaces").wantBody(`"other"`)
	g.wantStatus(204, denied, "DELETE /workspaces/other")

	keys := g.createUser("keys", allowAllRule, `"workspace":"pay","endpoint":"/key-auths","actions":"*","negative":true`)
	g.wantStatus(200, keys, "GET /workspaces/pay")
	g.wantStatus(403, keys, "DELETE /workspaces/pay?cascade=true")
}

func TestDenialOutlastsItsWorkspace(t *testing.T) {
	g := newTenants(t, nil)
	id := g.wantStatus(200, g.root, "GET /workspaces/pay").id()
	first := g.wantStatus(201, g.root, `POST /pay/consumers {"username":"c"}`, `POST /pay/consumers/c/key-auth {"key":"s3cr3t"}`).revision()
	user := g.createUser("denied", allowAllRule, denyPayRule)
	wantDenied := func(workspace string) {
		t.Helper()
		g.wantStatus(200, g.root, "GET /"+workspace+"/key-auths").wantBody("s3cr3t")
		g.wantStatus(403, user, "GET /"+workspace+"/key-auths")
	}
	g.wantStatus(204, g.root, "DELETE /workspaces/pay?cascade=true")
	g.wantStatus(403, user, "POST /history/"+first+"/restore", "GET /audit/objects")
	g.wantStatus(200, g.root, "POST /history/"+first+"/restore")
	wantDenied("pay")

	// It returns under an earlier name.
	g.wantStatus(200, g.root, "PUT /workspaces/"+id+` {"name":"renamed"}`)
	wantDenied("renamed")
	g.wantStatus(204, g.root, "DELETE /workspaces/renamed?cascade=true")
	g.wantStatus(200, g.root, "POST /history/"+first+"/restore")
	wantDenied("pay")

	// Its ID returns under a name that the user chooses.
	g.wantStatus(204, g.root, "DELETE /workspaces/pay?cascade=true")
	g.wantStatus(200, user, "PUT /workspaces/"+id+` {"name":"mine"}`)
	g.wantStatus(403, user, "GET /mine/key-auths")

	g.wantStatus(204, g.root,
		"DELETE /rbac/roles/denied/endpoints/pay/*", "DELETE /rbac/roles/denied/endpoints/renamed/*", "DELETE /rbac/roles/denied/endpoints/mine/*")
	g.wantStatus(200, user, "GET /mine/key-auths", "GET /audit/objects")
}
