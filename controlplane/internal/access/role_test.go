package access_test

import (
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func TestCustomEditorHidesTheBuiltinOne(t *testing.T) {
	f := newFixture(t)
	f.update("default", func(r *access.Realm) error { return r.SaveRole(&access.RBACRole{Record: named("editor")}) })
	if got := f.role("default", "editor").ID; got != "editor-id" {
		t.Errorf("got the role %s, want editor-id", got)
	}
	var got []string
	f.must(f.View(t.Context(), "default", func(r *access.Realm) error {
		roles, err := r.Roles()
		for _, role := range roles {
			got = append(got, role.Name)
		}
		return err
	}))
	slices.Sort(got)
	if want := []string{"admin", "editor", "observer", "read-only", "super-admin"}; !slices.Equal(got, want) {
		t.Errorf("got the roles %q, want %q", got, want)
	}
}

func TestRoleTakesAThousandDistinctRules(t *testing.T) {
	f := newFixture(t)
	role := &access.RBACRole{Record: named("role"), Rules: make([]access.Rule, 997)}
	f.update("default", func(r *access.Realm) error {
		add := func(workspace, endpoint string) error {
			return r.AddRule(role, &access.Rule{Workspace: workspace, Endpoint: endpoint})
		}
		f.wantError("new rule", add("team", "/services"), nil)
		f.wantError("another spelling", add("team-id", "/services/"), access.ErrNameTaken)
		f.wantError("another workspace", add("default", "/services"), nil)
		f.wantError("another endpoint", add("team", "/routes"), nil)
		if add("team", "/plugins") == nil {
			t.Error("rule 1,001: got nil, want an error")
		}
		return nil
	})
}

func TestDeletingARoleLeavesOtherWorkspacesAlone(t *testing.T) {
	f := newFixture(t)
	superAdmin := f.role("default", access.SuperAdmin)
	group := &access.Group{Record: named("staff")}
	group.SetRole(superAdmin, true)
	f.update("default", func(r *access.Realm) error { return r.SaveGroup(group) })
	f.ann.Account.Groups = []string{"staff"}
	f.update("default", f.saveAnn)

	sameID := &access.RBACRole{Record: access.Record{ID: superAdmin.ID, Name: "copy"}}
	f.update("team", func(r *access.Realm) error { return r.SaveRole(sameID) })
	f.update("team", func(r *access.Realm) error { return r.DeleteRole(sameID) })
	f.wantWorkspaces(access.Any)
}
