package access_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

func (f *fixture) changeWorkspace(id, before, after string) {
	f.t.Helper()
	f.write(func(tx store.WriteTx) error {
		return access.SyncWorkspacePermissions(tx, access.WorkspaceChange{ID: id, Before: before, After: after})
	})
}

// The workspace's record stays, as if a rollback had restored it.
func TestUsersAndRolesEndWithTheirWorkspace(t *testing.T) {
	f := newFixture(t)
	f.must(f.saveUser("team", &access.User{Record: named("bob"), Enabled: true}, "token"))
	f.ann.SetRole(f.role("team", "workspace-admin"), true)
	f.ann.Account.Groups = []string{"team:" + f.addRole("team").Name}
	f.update("default", f.saveAnn)

	f.changeWorkspace("team-id", "team", "crew")
	f.wantToken("token", nil)
	f.changeWorkspace("team-id", "crew", "")
	f.wantToken("token", access.ErrUnknown)
	p, err := f.useSession()
	f.must(err)
	if len(p.Roles) > 0 {
		t.Errorf("got the roles %q, want none", p.Roles)
	}
}

func TestDenialWithAWorkspacePrefixSurvivesARename(t *testing.T) {
	f := newFixture(t)
	role := f.addRole("default")
	f.update("default", func(r *access.Realm) error {
		return r.AddRule(role, &access.Rule{Workspace: "team", Endpoint: "/team/consumers", Actions: access.Actions(), Negative: true})
	})
	f.changeWorkspace("team-id", "team", "crew")
	p := &access.Principal{Rules: f.role("default", role.ID).Rules}
	for path, want := range map[string]bool{"services": true, "consumers": false} {
		request := access.Attributes{Action: access.Read, Area: access.Entities, Workspace: "crew", Path: []string{path}}
		if got := p.Allows(request); got != want {
			t.Errorf("Allows(/crew/%s) = %t, want %t", path, got, want)
		}
	}
}

// The workspace's record stays, as if a rollback had restored it.
func TestAdminKeepsTheDenialsOfADeletedWorkspace(t *testing.T) {
	f := newFixture(t)
	role := f.addRole("team")
	f.update("team", func(r *access.Realm) error {
		return r.AddRule(role, &access.Rule{Endpoint: "/consumers", Actions: access.Actions(), Negative: true})
	})
	f.ann.SetRole(role, true)
	f.update("default", f.saveAnn)
	f.changeWorkspace("team-id", "team", "")
	f.changeWorkspace("team-id", "", "team")
	p, err := f.useSession()
	f.must(err)
	if len(p.Rules) != 1 || !p.Rules[0].Negative {
		t.Errorf("got the rules %+v, want only the negative one", p.Rules)
	}
}
