package access_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func TestLoginNameBelongsToOneAdmin(t *testing.T) {
	f := newFixture(t)
	f.ann.Account.Email = "ann@example.com"
	f.ann.Account.CustomID = "zak"
	f.update("default", f.saveAnn)
	for name, want := range map[string]error{
		"ANN":             access.ErrNameTaken,
		"Ann@Example.com": access.ErrNameTaken,
		"ZAK":             access.ErrNameTaken,
		"za\u212a":        nil, // the Kelvin sign is not a K
	} {
		other := &access.User{Record: named(name), Account: access.NewAccount()}
		f.wantError(name, f.saveUser("default", other, name), want)
	}
}

func TestRestartKeepsTheFirstAdminsPassword(t *testing.T) {
	f := newFixture(t)
	f.ann.Name = "kong_admin"
	f.ann.Account.PasswordHash = "chosen"
	f.must(f.saveUser("default", f.ann, "token"))
	f.must(f.PromoteBootstrapUser(t.Context()))
	if got := f.admin("kong_admin").Account.PasswordHash; got != "chosen" {
		t.Errorf("password hash: got %q, want chosen", got)
	}
}

func TestAdminIsFoundByIDBeforeName(t *testing.T) {
	f := newFixture(t)
	f.ann.Account.Email = "ann@example.com"
	f.update("default", f.saveAnn)
	namesake := &access.User{Record: access.Record{ID: "0", Name: f.ann.ID}, Account: access.NewAccount()}
	f.must(f.saveUser("default", namesake, "token"))
	for _, key := range []string{f.ann.ID, "ann", "ann@example.com"} {
		if got := f.admin(key).ID; got != f.ann.ID {
			t.Errorf("Admin(%s) = %s, want %s", key, got, f.ann.ID)
		}
	}
}
