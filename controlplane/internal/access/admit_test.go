package access_test

import (
	"errors"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

// The logins build on each other: the first that is admitted binds its subject to the admin.
func TestAdmit(t *testing.T) {
	const editors = "default:editor"
	f := newFixture(t)
	f.ann.Account.Groups = []string{"everyone", editors}
	f.update("default", f.saveAnn)

	for _, c := range []struct {
		about, name, subject, group string
		proof                       access.Proof
		want                        string
		err                         error
	}{
		{"unverified name", "ann", "1", editors, access.Refuted, "", access.ErrUnproven},
		{"shares only a group without roles", "ann", "1", "everyone", access.Asserted, "", access.ErrUnproven},
		{"shares a group with a role", "ann", "1", editors, access.Asserted, "ann", nil},
		{"namesake of a bound admin", "ann", "2", editors, access.Verified, "", access.ErrUnproven},
		{"renamed and demoted", "anne", "1", "everyone", access.Refuted, "ann", nil},
		{"newcomer without a role", "bob", "2", "everyone", access.Verified, "", access.ErrNoRole},
		{"unverified newcomer", "bob", "2", editors, access.Refuted, "", access.ErrUnproven},
		{"newcomer", "bob", "2", editors, access.Verified, "bob", nil},
	} {
		u, err := f.Admit(t.Context(), &access.Login{
			Match:    func(u *access.User) bool { return u.Name == c.name },
			Template: &access.User{Record: named(c.name), Account: access.NewAccount()},
			Groups:   []string{c.group},
			Identity: &access.Identity{Issuer: "provider", Subject: c.subject},
			Proof:    c.proof,
		})
		if !errors.Is(err, c.err) {
			t.Fatalf("%s: got %v, want %v", c.about, err, c.err)
		}
		if err == nil && u.Name != c.want {
			t.Fatalf("%s: admitted as %s, want %s", c.about, u.Name, c.want)
		}
	}

	f.wantWorkspaces() // the demotion reaches the session that ann already had
}

func TestWhatEndsASession(t *testing.T) {
	for name, end := range map[string]func(*fixture){
		"logout":         func(f *fixture) { f.must(f.sessions.End(t.Context(), f.session)) },
		"another method": func(f *fixture) { f.sessions.Method = "openid-connect" },
		"unbinding":      func(f *fixture) { f.update("default", func(r *access.Realm) error { return r.Unbind(f.ann) }) },
		"disabling": func(f *fixture) {
			f.ann.Enabled = false
			f.update("default", f.saveAnn)
		},
		"a new password": func(f *fixture) {
			_, err := f.SetPassword(t.Context(), f.ann, "12345678")
			f.must(err)
		},
	} {
		f := newFixture(t)
		end(f)
		if _, err := f.useSession(); !errors.Is(err, access.ErrNoToken) {
			t.Errorf("after %s: got %v, want ErrNoToken", name, err)
		}
	}
}

func TestReplacedFirstPasswordIsNoLongerAToken(t *testing.T) {
	f := newFixture(t)
	f.must(f.Bootstrap(t.Context(), "old password", func(_, _ string) error { return nil }))
	f.must(f.PromoteBootstrapUser(t.Context()))
	before, err := f.FindAdmin(t.Context(), func(u *access.User) bool { return u.Name == "kong_admin" })
	f.must(err)
	after, err := f.SetPassword(t.Context(), before, "new password")
	f.must(err)
	if !after.HasPassword("new password") {
		t.Error("HasPassword(new password) = false, want true")
	}
	if _, err := f.Authenticate(t.Context(), "old password"); !errors.Is(err, access.ErrUnknown) {
		t.Errorf("Authenticate(old password) = %v, want ErrUnknown", err)
	}
	if _, err := f.SetPassword(t.Context(), before, "third password"); !errors.Is(err, access.ErrNotFound) {
		t.Errorf("SetPassword on the strength of the old password = %v, want ErrNotFound", err)
	}
}

func TestFirstLoginActivatesAnAdmin(t *testing.T) {
	for name, identity := range map[string]*access.Identity{
		"password":   nil,
		"no subject": {Issuer: "provider"},
		"subject":    {Issuer: "provider", Subject: "1"},
	} {
		login := &access.Login{Match: func(*access.User) bool { return true }, Identity: identity, Proof: access.Verified}
		if u, err := newFixture(t).Admit(t.Context(), login); err != nil || !u.Account.Active {
			t.Errorf("%s: Admit = %+v, %v, want an active admin", name, u, err)
		}
	}
}
