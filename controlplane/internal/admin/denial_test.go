package admin_test

import (
	"strings"
	"testing"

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
			g.wantStatus(201, g.root, `POST /new/rbac/users {"name":"inside","user_token":"inside"}`, `POST /new/rbac/users/inside/roles {"roles":"workspace-admin"}`)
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
			g.wantStatus(200, g.root, "POST /history/"+before+"/restore").wantWarning(`keeping workspace "new", because a rollback does not delete ` + dependent)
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
