package access_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func TestOnlyTheLatestInvitationWorksAndOnlyOnce(t *testing.T) {
	f := newFixture(t)
	invite := func() (token string) {
		f.update("default", func(r *access.Realm) (err error) {
			token, err = r.Invite(f.ann, 0)
			return err
		})
		return token
	}
	f.ann.Enabled = false
	first := invite()
	_, err := f.Invited(t.Context(), first)
	f.wantError("invitation of a disabled admin", err, access.ErrNotFound)

	f.ann.Enabled = true
	second := invite()
	_, err = f.Invited(t.Context(), first)
	f.wantError("replaced invitation", err, access.ErrNotFound)

	invited, err := f.Invited(t.Context(), second)
	f.must(err)
	_, err = f.SetPassword(t.Context(), invited, "12345678")
	f.must(err)
	_, err = f.Invited(t.Context(), second)
	f.wantError("used invitation", err, access.ErrNotFound)
}

func TestUnknownAdminHasNoPassword(t *testing.T) {
	var unknown *access.User
	if unknown.HasPassword("") {
		t.Error("HasPassword() = true, want false")
	}
}

func TestRenewedTokenOpensNothing(t *testing.T) {
	f := newFixture(t)
	f.shareSecret("old")
	token, _, err := f.RenewToken(t.Context(), f.ann.ID)
	f.must(err)
	f.wantToken(token, nil)
	f.wantToken("old", access.ErrUnknown)
	if f.admin("ann").HasPassword("old") {
		t.Error("HasPassword(old) = true, want false")
	}
}

func TestTokenDoesNotBecomeAPassword(t *testing.T) {
	f := newFixture(t)
	f.must(f.saveUser("default", f.ann, "token"))
	if f.admin("ann").HasPassword("token") {
		t.Error("HasPassword(token) = true, want false")
	}
}

func TestStartRevokesOnlyAReplacedFirstPassword(t *testing.T) {
	f := newFixture(t)
	start := func(password string, want error) {
		t.Helper()
		_, err := f.RevokeReplacedPassword(t.Context(), password)
		f.wantError("RevokeReplacedPassword", err, want)
	}
	f.shareSecret("first")
	start("first", access.ErrNotFound)

	f.ann.Account.PasswordHash = ""
	f.update("default", f.saveAnn)
	start("first", access.ErrNotFound)

	f.ann.Account.PasswordHash = "of a password that was set in 0.4.0"
	f.update("default", f.saveAnn)
	start("another", access.ErrNotFound)
	start("first", nil)
	f.wantToken("first", access.ErrUnknown)

	f.must(f.saveUser("default", f.ann, "first")) // an operator wants this token
	start("first", access.ErrNotFound)
	f.wantToken("first", nil)
}
