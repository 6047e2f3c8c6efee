package access_test

import (
	"errors"
	"path/filepath"
	"sync"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

func TestControlPlanesShareTheDirectory(t *testing.T) {
	st := openStore(t, filepath.Join(t.TempDir(), "s.db"))
	if _, err := st.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error {
		return tx.PutLocal("workspaces", "w", []byte(`{"id":"w","name":"default"}`), nil)
	}); err != nil {
		t.Fatal(err)
	}
	a, b := access.NewDirectory(st, nil), access.NewDirectory(st, nil)

	saved := make(chan string, 2)
	var starts sync.WaitGroup
	for _, d := range []*access.Directory{a, b} {
		starts.Go(func() {
			if err := d.Bootstrap(t.Context(), "password", func(_, token string) error { saved <- token; return nil }); err != nil {
				t.Error(err)
			}
		})
	}
	starts.Wait()
	if len(saved) != 1 {
		t.Fatalf("%d first tokens, want 1", len(saved))
	}

	tokens := []string{<-saved, "password"}
	for _, token := range tokens {
		if p, err := b.Authenticate(t.Context(), token); err != nil || !p.Allows(access.Attributes{Action: access.Create, Area: access.Security}) {
			t.Fatalf("got %+v, %v, want a super-admin", p, err)
		}
	}

	if err := errors.Join(a.RevokeToken(t.Context(), "first"), a.Update(t.Context(), "default", "", func(r *access.Realm) error {
		u, err := r.User("kong_admin")
		if err != nil {
			return err
		}
		return r.DeleteUser(u)
	})); err != nil {
		t.Fatal(err)
	}
	for _, token := range tokens {
		if _, err := b.Authenticate(t.Context(), token); !errors.Is(err, access.ErrUnknown) {
			t.Errorf("after the revocation: %v", err)
		}
	}
}

func TestLeftoverTokenIsInvalidInRecreatedWorkspace(t *testing.T) {
	st := openStore(t, filepath.Join(t.TempDir(), "s.db"))
	if _, err := st.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error {
		return errors.Join(tx.PutLocal(access.KindTokens, "t", []byte(`{"id":"t","name":"old","role":"editor","workspace":"team"}`), nil),
			access.SyncWorkspacePermissions(tx, access.WorkspaceChange{ID: "w", After: "team"}))
	}); err != nil {
		t.Fatal(err)
	}
	if _, err := access.NewDirectory(st, nil).Token(t.Context(), "old"); !errors.Is(err, access.ErrNotFound) {
		t.Errorf("got %v, want ErrNotFound", err)
	}
}

func TestOnlyASuperAdminWithAWorkingTokenReplacesTheLastOne(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*access.User)
		want   error
	}{
		"working token":  {func(*access.User) {}, nil},
		"disabled":       {func(u *access.User) { u.Enabled = false }, access.ErrLastAdmin},
		"no token":       {func(u *access.User) { u.TokenHash = "" }, access.ErrLastAdmin},
		"token disabled": {func(u *access.User) { u.Account.TokenEnabled = false }, access.ErrLastAdmin},
		"no role":        {func(u *access.User) { u.Roles = nil }, access.ErrLastAdmin},
	} {
		f := newFixture(t)
		f.ann.SetRole(f.role("default", access.SuperAdmin), true)
		f.must(f.saveUser("default", f.ann, "token"))
		c.change(f.ann)
		f.update("default", f.saveAnn)
		root, _, err := f.CreateToken(t.Context(), access.TokenRequest{Name: "root", Role: access.Admin})
		f.must(err)
		ctx := access.WithGrant(t.Context(), &access.Grant{Principal: root.Principal()})
		f.wantError(name, f.RevokeToken(ctx, "root"), c.want)

		// A refused write stays refused although a super-admin remains.
		_, _, err = f.CreateToken(ctx, access.TokenRequest{Name: "ci", Role: access.Editor, Workspace: "none", MustExist: true})
		f.wantError(name, err, access.ErrNoWorkspace)
	}
}
