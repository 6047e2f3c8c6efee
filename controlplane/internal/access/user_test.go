package access_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func TestTokenIdentifiesOneUser(t *testing.T) {
	f := newFixture(t)
	tokens := map[string]string{
		"token-234":                      "bob", // the digests of the first two start alike
		"token-248":                      "eve",
		"sluice_0000000000000000_chosen": "joe",
		strings.Repeat("t", 256):         strings.Repeat("n", access.MaxNameLength),
	}
	for token, name := range tokens {
		f.must(f.saveUser("team", &access.User{Record: named(name), Enabled: true}, token))
	}
	for token, name := range tokens {
		f.wantError("the token of "+name, f.saveUser("default", f.ann, token), access.ErrTokenTaken)
		p, err := f.Authenticate(t.Context(), token)
		f.must(err)
		if p.Name != name || p.Workspace != "team" {
			t.Errorf("got %s of %q, want %s of team", p.Name, p.Workspace, name)
		}
	}
}

func TestUserIsFoundOnlyInItsWorkspace(t *testing.T) {
	f := newFixture(t)
	f.ann.Name = strings.Repeat("n", access.MaxNameLength)
	f.update("default", f.saveAnn)
	for workspace, want := range map[string]error{"default": nil, "team": access.ErrNotFound} {
		for _, key := range []string{f.ann.ID, f.ann.Name} {
			err := f.View(t.Context(), workspace, func(r *access.Realm) error {
				_, err := r.User(key)
				return err
			})
			f.wantError(key+" in "+workspace, err, want)
		}
	}
}

func TestNewTokenEndsSessionsOnlyIfItWasThePassword(t *testing.T) {
	f := newFixture(t)
	f.must(f.saveUser("default", f.ann, "separate"))
	f.shareSecret("leaked")
	_, err := f.useSession()
	f.wantError("after new tokens and an edit", err, nil)

	f.must(f.saveUser("default", f.ann, "new"))
	_, err = f.useSession()
	f.wantError("after a new token and password", err, access.ErrNoToken)
}
