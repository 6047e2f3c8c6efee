package declarative_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func acmeDocument(domains, rest string) *strings.Reader {
	return strings.NewReader(`{_format_version: "3.0", ` + rest + `
plugins: [{name: acme, config: {account_email: a@b.co, api_uri: "https://ca.test", domains: [` + domains + `]}}]}`)
}

func TestAMigrationRecordsItsNamesInItsRevision(t *testing.T) {
	for _, replace := range []bool{false, true} {
		w := newFixture(t)
		m := declarative.Migration{Replace: replace, Keep: func(string, schema.Object) bool { return true }}
		for i, domains := range []string{"a.test", "a.test, b.test"} {
			done, err := w.Migrate(t.Context(), acmeDocument(domains, ""), m)
			if err != nil || done.Created+done.Updated+done.Deleted != 1 {
				t.Fatalf("replace %t: got %+v, %v, want one change", replace, done, err)
			}

			record, err := w.c.Find(t.Context(), w.kinds.ByKind("acme_storage"), "key", "sluice_acme:listed")
			if words := strings.Fields(schema.GetString(record, "value")); len(words) != i+3 { // "listed", the mark and the names
				t.Errorf("replace %t: got the record %v, %v, want %d names", replace, record, err, i+1)
			}
		}
	}
}

func TestAPreviewLeavesOutTheNamesThatNeedNoOrder(t *testing.T) {
	w := newFixture(t)
	pair := func(host string) string { return `acme_storage: [{key: "kong_acme:cert_key:` + host + `", value: x}],` }
	if _, _, err := w.Load(t.Context(), "", acmeDocument("old.test", pair("stored.test")), "", false); err != nil {
		t.Fatal(err)
	}

	const domains = "old.test, stored.test, brought.test, new.test"
	for rest, want := range map[string]string{
		pair("brought.test"): "orders certificates from ca.test: new.test",
		"":                   "orders certificates from ca.test: brought.test, new.test",
		"_workspace: team,":  "",
	} {
		preview, err := w.Preview(t.Context(), "", acmeDocument(domains, rest), false, false)
		if err != nil {
			t.Fatal(err)
		}

		got := ""
		for _, notes := range preview.Notes {
			got += notes[len(notes)-1] // the fixture also counts acme as an access rule
		}
		if got != want {
			t.Errorf("with %q: got the notes %q, want %q", rest, got, want)
		}
	}
}
