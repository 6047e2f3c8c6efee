package catalog_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
)

func TestRevokedAccessIsRecognizedByWhatItAdmits(t *testing.T) {
	ofAnn := func(kind, fields string) string {
		return `{"consumers": [{"username": "ann"}], "` + kind + `": [{"consumer": "ann", ` + fields + `}]}`
	}
	jwt := func(n int, secret string) string {
		return ofAnn("jwt_secrets", `"id": "`+numberedID(n)+`", "key": "issuer", "secret": "`+secret+`"`)
	}
	named := func(name string) string {
		return `{"consumers": [{"id": "` + numberedID(1) + `", "username": "` + name + `"}]}`
	}

	const ann = `{"consumers": [{"username": "ann"}]}`
	group := ofAnn("acls", `"group": "admins"`)

	for _, c := range []struct {
		name              string
		history           []string
		document          string
		revoked, warnings int
	}{
		{"deleted consumer", []string{ann, `{}`}, ann, 1, 1},
		{"renamed consumer", []string{named("ann"), named("bob")}, named("ann"), 0, 0},
		{"deleted group", []string{group, ann}, group, 1, 1},
		{"another group", []string{group, ann}, ofAnn("acls", `"group": "guests"`), 0, 0},
		{"rotated secret with a new ID", []string{jwt(1, "old"), jwt(1, "new")}, jwt(2, "old"), 1, 1},
		{"new secret", []string{jwt(1, "old"), ann}, jwt(1, "new"), 0, 0},
		{"current secret with a new ID", []string{jwt(1, "old"), jwt(2, "old")}, jwt(3, "old"), 0, 0},
		{"key as a hash", []string{annWithKey(`"k"`), ann}, ofAnn("keyauth_credentials", `"key_hash": "`+hashOfKey("k")+`"`), 1, 1},
		{
			"salted secret",
			[]string{ofAnn("basicauth_credentials", `"username": "u", "password": "old"`), ann},
			ofAnn("basicauth_credentials", `"username": "u", "password": "new"`), 0, 1,
		},
	} {
		w := newFixture(t)
		for _, document := range c.history {
			w.load(document)
		}

		warnings := 0
		d := w.document(c.document)
		d.Warn = func(review.Warning) { warnings++ }
		p, err := w.Preview(t.Context(), d)
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if len(p.Revoked) != c.revoked || warnings != c.warnings {
			t.Errorf("%s: got %d revocations and %d warnings, want %d and %d", c.name, len(p.Revoked), warnings, c.revoked, c.warnings)
		}
	}
}
