package access_test

import (
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

func TestTokenMayPrecedeItsWorkspace(t *testing.T) {
	f := newFixture(t)
	_, _, err := f.CreateToken(t.Context(), access.TokenRequest{Name: "ci", Role: access.Editor, Workspace: access.Any})
	f.wantError("workspace *", err, access.ErrNoWorkspace)
	_, token, err := f.CreateToken(t.Context(), access.TokenRequest{Name: "ci", Role: access.Editor, Workspace: "crew"})
	f.must(err)
	f.changeWorkspace("crew-id", "", "crew")
	f.wantToken(token, nil)
}

func TestBootstrapReplacesAnExpiredToken(t *testing.T) {
	f := newFixture(t)
	c := &clock{time.Unix(1e9, 0)}
	f.Directory = access.NewDirectory(f.sessions.Store, c.now)
	_, _, err := f.CreateToken(t.Context(), access.TokenRequest{Name: "first", Role: access.Admin, ExpiresAt: c.at.Add(time.Hour)})
	f.must(err)
	c.at = c.at.Add(time.Hour)
	var saved string
	f.must(f.Bootstrap(t.Context(), "", func(_, token string) error {
		saved = token
		return nil
	}))
	f.wantToken(saved, nil)
	if !access.IsAdminToken(saved) {
		t.Errorf("IsAdminToken(%q) = false, want true", saved)
	}
}

func TestBootstrapDoesNotBringBackTheFirstPassword(t *testing.T) {
	for _, c := range []struct {
		about, name, role string
		want              error
	}{
		{"demoted kong_admin", "kong_admin", "observer", access.ErrUnknown},
		{"renamed kong_admin", "ann", access.SuperAdmin, access.ErrUnknown},
		{"no kong_admin", "ann", "observer", nil},
	} {
		t.Run(c.about, func(t *testing.T) {
			f := newFixture(t)
			f.ann.Name = c.name
			f.ann.Account.PasswordHash = "of another password"
			f.ann.SetRole(f.role("default", c.role), true)
			f.update("default", f.saveAnn)
			f.must(f.saveUser("default", &access.User{Record: named("ci")}, "token"))
			f.must(f.Bootstrap(t.Context(), "first password", func(_, _ string) error { return nil }))
			f.wantToken("first password", c.want)
		})
	}
}

func TestRevocationEndsOnlyTheGivenToken(t *testing.T) {
	f := newFixture(t)
	create := func(name string) (*access.Token, string) {
		record, token, err := f.CreateToken(t.Context(), access.TokenRequest{Name: name, Role: access.Editor})
		f.must(err)
		return record, token
	}
	for _, keyOf := range []func(*access.Token) string{
		func(record *access.Token) string { return record.ID },
		func(record *access.Token) string { return record.Prefix },
	} {
		record, token := create("zoe")
		other, namesake := create(keyOf(record))
		f.must(f.RevokeToken(t.Context(), keyOf(record)))
		f.wantToken(token, access.ErrUnknown)
		f.wantToken(namesake, nil)
		f.must(f.RevokeToken(t.Context(), keyOf(other)))
	}
}
