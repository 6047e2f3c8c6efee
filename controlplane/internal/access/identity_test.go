package access_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

func (f *fixture) bind(u *access.User, subject string) error {
	return f.Update(f.t.Context(), "default", "", func(r *access.Realm) error { return r.Bind(u, access.Identity{Subject: subject}) })
}

// wantSubject checks to whom ann is bound.
func (f *fixture) wantSubject(want string) {
	f.t.Helper()
	f.must(f.View(f.t.Context(), "default", func(r *access.Realm) error {
		got, err := r.IdentityOf(f.ann)
		if got.Subject != want {
			f.t.Errorf("subject: got %q, want %q", got.Subject, want)
		}
		return err
	}))
}

func TestReplacedPersonKeepsNoAccess(t *testing.T) {
	f := newFixture(t)
	f.ann.Account.Groups = []string{"default:admin"}
	f.shareSecret("secret")
	f.must(f.bind(f.ann, "1"))
	f.wantToken("secret", nil)

	f.must(f.bind(f.ann, "2"))
	f.wantSubject("2")
	f.wantToken("secret", access.ErrUnknown)
	_, err := f.useSession()
	f.wantError("session", err, access.ErrNoToken)
	ann := f.admin("ann")
	if ann.TokenHash != "" || ann.Account.PasswordHash != "" || len(ann.Account.Groups) > 0 {
		t.Errorf("got %+v with %+v, want no token, password or groups", ann, ann.Account)
	}
}

func TestIdentityStaysWithItsAdminUntilUnbound(t *testing.T) {
	f := newFixture(t)
	bob := &access.User{Record: named("bob"), Account: access.NewAccount()}
	f.must(f.saveUser("default", bob, "token"))
	f.must(f.bind(f.ann, "1"))
	f.update("default", f.saveAnn)
	f.wantError("binding a second admin", f.bind(bob, "1"), access.ErrIdentityTaken)
	f.update("default", func(r *access.Realm) error { return r.Unbind(f.ann) })
	f.wantSubject("")
	f.must(f.bind(bob, "1"))

	// Release 0.4.0 deletes an admin without the identity.
	f.write(func(tx store.WriteTx) error { return tx.DeleteLocal(access.KindUsers, bob.ID) })
	f.must(f.bind(f.ann, "1"))
	f.wantSubject("1")
}
