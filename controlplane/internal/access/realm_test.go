package access_test

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// fixture is a directory with the workspaces default and team, and the admin ann, who is logged in.
type fixture struct {
	*access.Directory
	t        *testing.T
	sessions access.Sessions
	ann      *access.User
	session  string
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	st := openStore(t, filepath.Join(t.TempDir(), "db"))
	f := &fixture{Directory: access.NewDirectory(st, nil), t: t, sessions: access.Sessions{Store: st}}
	f.write(func(tx store.WriteTx) error {
		return errors.Join(
			tx.PutLocal("workspaces", "default-id", []byte(`{"id":"default-id","name":"default"}`), nil),
			tx.PutLocal("workspaces", "team-id", []byte(`{"id":"team-id","name":"team"}`), nil),
		)
	})
	f.ann = &access.User{Record: named("ann"), Enabled: true, Account: access.NewAccount()}
	f.update("default", f.saveAnn)
	var err error
	f.session, err = f.sessions.Start(t.Context(), f.ann, time.Unix(1e9, 0))
	f.must(err)
	return f
}

func named(name string) access.Record { return access.Record{ID: name + "-id", Name: name} }

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) write(fn func(store.WriteTx) error) {
	f.t.Helper()
	_, err := f.sessions.Store.Update(f.t.Context(), store.Info{}, fn)
	f.must(err)
}

func (f *fixture) update(workspace string, fn func(*access.Realm) error) {
	f.t.Helper()
	f.must(f.Update(f.t.Context(), workspace, "", fn))
}

func (f *fixture) saveAnn(r *access.Realm) error { return r.SaveUser(f.ann, nil) }

func (f *fixture) useSession() (*access.Principal, error) {
	return f.sessions.Authenticate(f.t.Context(), f.session, time.Unix(1e9, 0))
}

// wantWorkspaces checks in which workspaces ann has permissions.
func (f *fixture) wantWorkspaces(want ...string) {
	f.t.Helper()
	p, err := f.useSession()
	f.must(err)
	if got := p.Workspaces(); !slices.Equal(got, want) {
		f.t.Errorf("ann has permissions in %q, want %q", got, want)
	}
}

// addRole creates, in the workspace home, a role that may do everything in team.
func (f *fixture) addRole(home string) *access.RBACRole {
	f.t.Helper()
	role := &access.RBACRole{Record: named("role")}
	f.update(home, func(r *access.Realm) error {
		return r.AddRule(role, &access.Rule{Workspace: "team-id", Endpoint: access.Any, Actions: access.Actions()})
	})
	return role
}

func (f *fixture) wantError(about string, got, want error) {
	f.t.Helper()
	if !errors.Is(got, want) {
		f.t.Errorf("%s: got %v, want %v", about, got, want)
	}
}

// wantToken checks the result of authenticating with a token.
func (f *fixture) wantToken(token string, want error) {
	f.t.Helper()
	_, err := f.Authenticate(f.t.Context(), token)
	f.wantError("token "+token, err, want)
}

// saveUser saves a user with a new token.
func (f *fixture) saveUser(workspace string, u *access.User, token string) error {
	return f.Update(f.t.Context(), workspace, "", func(r *access.Realm) error { return r.SaveUser(u, access.QuickToken(f.t, token)) })
}

// shareSecret makes one secret both ann's token and her password, as kong_admin has at first.
func (f *fixture) shareSecret(secret string) {
	f.t.Helper()
	f.must(f.saveUser("default", f.ann, secret))
	f.ann.Account.PasswordHash = f.ann.TokenHash
	f.ann.Account.SeparateToken = false
	f.update("default", f.saveAnn)
}

func (f *fixture) role(workspace, key string) (role *access.RBACRole) {
	f.t.Helper()
	f.must(f.View(f.t.Context(), workspace, func(r *access.Realm) (err error) {
		role, err = r.Role(key)
		return err
	}))
	return role
}

func (f *fixture) admin(key string) (u *access.User) {
	f.t.Helper()
	f.must(f.View(f.t.Context(), "default", func(r *access.Realm) (err error) {
		u, err = r.Admin(key)
		return err
	}))
	return u
}

func TestRecreatedRoleInheritsNoHolders(t *testing.T) {
	for _, home := range []string{"default", "team"} {
		t.Run(home, func(t *testing.T) {
			f := newFixture(t)
			role := f.addRole(home)
			group := &access.Group{Record: named("staff")}
			group.SetRole(role, true)
			f.update("default", func(r *access.Realm) error { return r.SaveGroup(group) })
			f.wantWorkspaces()
			f.ann.Account.Groups = []string{"staff"}
			f.update("default", f.saveAnn)
			f.wantWorkspaces("team")
			f.ann.SetRole(role, true)
			f.update("default", f.saveAnn)

			f.update(home, func(r *access.Realm) error { return r.DeleteRole(role) })
			f.addRole(home)
			f.wantWorkspaces()
		})
	}
}

func TestPermissionsFollowTheirWorkspace(t *testing.T) {
	f := newFixture(t)
	f.ann.SetRole(f.addRole("default"), true)
	f.update("default", f.saveAnn)
	for _, workspace := range []string{"", "default", "team"} {
		_, _, err := f.CreateToken(t.Context(), access.TokenRequest{Name: "of-" + workspace, Role: access.Editor, Workspace: workspace})
		f.must(err)
	}
	wantTokens := func(want ...string) {
		t.Helper()
		tokens, err := f.Tokens(t.Context())
		f.must(err)
		var got []string
		for _, token := range tokens {
			got = append(got, token.Workspace)
		}
		if !slices.Equal(got, want) {
			t.Errorf("the tokens are bound to %q, want %q", got, want)
		}
	}

	f.changeWorkspace("team-id", "team", "crew")
	f.wantWorkspaces("crew")
	wantTokens("", "default", "crew")
	f.changeWorkspace("team-id", "crew", "")
	f.wantWorkspaces()
	wantTokens("", "default")
}

func TestEveryWriteRefusesEscalation(t *testing.T) {
	f := newFixture(t)
	role := f.addRole("default")
	bob := &access.User{Record: named("bob"), Roles: []string{role.ID}}
	f.update("default", func(r *access.Realm) error { return r.SaveUser(bob, nil) })
	eve := &access.User{Record: named("eve"), Roles: bob.Roles}
	reader := &access.Token{Role: access.ReadOnly}
	ctx := access.WithGrant(t.Context(), &access.Grant{Principal: reader.Principal()})
	for name, write := range map[string]func(*access.Realm) error{
		"add a rule":       func(r *access.Realm) error { return r.AddRule(role, &role.Rules[0]) },
		"empty a role":     func(r *access.Realm) error { return r.SaveRole(&access.RBACRole{Record: role.Record}) },
		"delete a role":    func(r *access.Realm) error { return r.DeleteRole(role) },
		"create a user":    func(r *access.Realm) error { return r.SaveUser(eve, nil) },
		"demote a user":    func(r *access.Realm) error { return r.SaveUser(&access.User{Record: bob.Record}, nil) },
		"delete a user":    func(r *access.Realm) error { return r.DeleteUser(bob) },
		"create a group":   func(r *access.Realm) error { return r.SaveGroup(&access.Group{Record: named("staff")}) },
		"delete a group":   func(r *access.Realm) error { return r.DeleteGroup(&access.Group{Record: named("staff")}) },
		"bind an identity": func(r *access.Realm) error { return r.Bind(f.ann, access.Identity{Subject: "eve"}) },
		"edit an admin":    f.saveAnn,
	} {
		if err := f.Update(ctx, "default", name, write); !errors.Is(err, access.ErrEscalation) {
			t.Errorf("%s: got %v, want ErrEscalation", name, err)
		}
	}
	if _, _, err := f.CreateToken(ctx, access.TokenRequest{Name: "ci", Role: access.Editor}); !errors.Is(err, access.ErrEscalation) {
		t.Errorf("create a token: got %v, want ErrEscalation", err)
	}
}

func TestLastSuperAdminStays(t *testing.T) {
	f := newFixture(t)
	for _, name := range []string{"a", "b"} {
		_, _, err := f.CreateToken(t.Context(), access.TokenRequest{Name: name, Role: access.Admin})
		f.must(err)
	}
	ctx := access.WithGrant(t.Context(), &access.Grant{Principal: (&access.Token{Role: access.Admin}).Principal()})
	f.must(f.RevokeToken(ctx, "a"))
	if err := f.RevokeToken(ctx, "b"); !errors.Is(err, access.ErrLastAdmin) {
		t.Errorf("got %v, want ErrLastAdmin", err)
	}
}
