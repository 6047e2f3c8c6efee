package declarative_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// kongHashOfBob is Kong's hash of the password "bp" for the consumer bob.
const (
	kongHashOfBob = "423de2d43a0b9e249b23c670196ee2d9d17c57f8"
	bob           = "00000003-0000-4000-8000-000000000001"
)

func documentWithPassword(transform, password string) string {
	return fmt.Sprintf("_format_version: '3.0'\n%sconsumers:\n- id: %s\n  username: bob\n  basicauth_credentials:\n  - {username: bu, password: '%s'}\n",
		transform, bob, password)
}

func (w *fixture) password() string {
	w.t.Helper()
	page, err := w.c.List(w.t.Context(), w.kinds.ByKind("basicauth_credentials"), catalog.ListOptions{})
	if err != nil || len(page.Entities) != 1 {
		w.t.Fatal(page, err)
	}
	text, _ := page.Entities[0]["password"].(string)
	return text
}

// TestPasswordsInDocuments loads a password in each supported form and upgrades it. Reloading the same
// document then changes nothing.
func TestPasswordsInDocuments(t *testing.T) {
	for name, document := range map[string]string{
		"in clear":              documentWithPassword("", "bp"),
		"in clear, and said so": documentWithPassword("_transform: true\n", "bp"),
		"hashed by Kong":        documentWithPassword("_transform: false\n", kongHashOfBob),
		"a dump of Sluice":      documentWithPassword("_plugin_configs: {_sluice: {password_hashes: true}}\n", kongHashOfBob),
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			if _, err := w.load(document); err != nil {
				t.Fatal(err)
			}
			if got := w.password(); got != kongHashOfBob {
				t.Fatalf("loaded as %s", got)
			}

			if n, err := w.c.Upgrade(t.Context()); n != 1 || err != nil {
				t.Fatalf("%d were upgraded: %v", n, err)
			}
			upgraded := w.password()
			if !strings.HasPrefix(upgraded, "$sha1+argon2id$") {
				t.Fatalf("upgraded to %s", upgraded)
			}
			if n, err := w.c.Upgrade(t.Context()); n != 0 || err != nil {
				t.Errorf("%d were upgraded again: %v", n, err)
			}

			before, _ := w.store.Position()
			for _, again := range []string{document, documentWithPassword("", kongHashOfBob)} { // a stored hash needs no statement
				if _, err := w.load(again); err != nil {
					t.Fatal(err)
				}
			}
			exported, err := w.Export(t.Context(), "")
			if err != nil || !strings.Contains(exported, upgraded) {
				t.Fatalf("exported %s: %v", exported, err)
			}
			if _, err := w.load(exported); err != nil {
				t.Fatal(err)
			}
			if after, _ := w.store.Position(); after != before || w.password() != upgraded {
				t.Errorf("loading it again changed %v to %v, %s", before, after, w.password())
			}

			if _, err := w.load(documentWithPassword("", "another")); err != nil {
				t.Fatal(err)
			}
			if w.password() == upgraded {
				t.Error("another password changes nothing")
			}

			if err := w.store.Check(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}

	w := newFixture(t)
	if _, err := w.load(documentWithPassword("_transform: true\n", kongHashOfBob)); err != nil || w.password() == kongHashOfBob {
		t.Errorf("40 hex digits that are a password by their document: %s %v", w.password(), err)
	}
	if _, err := w.load(documentWithPassword("_transform: false\n", "bp")); err == nil || !strings.Contains(err.Error(), "expected a hash") {
		t.Errorf("a password in clear in a document that was transformed: %v", err)
	}
}

// TestManyPasswords checks that passwords are upgraded in batches.
func TestManyPasswords(t *testing.T) {
	w := newFixture(t)
	var b strings.Builder
	b.WriteString("_format_version: '3.0'\nconsumers:\n- username: bob\n  basicauth_credentials:\n")
	for i := range 20 {
		fmt.Fprintf(&b, "  - {username: u%d, password: p%d}\n", i, i)
	}
	if _, err := w.load(b.String()); err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{16, 4, 0} {
		if n, err := w.c.Upgrade(t.Context()); n != want || err != nil {
			t.Errorf("%d were upgraded, want %d: %v", n, want, err)
		}
	}
}

func TestAmbiguousPasswordsAreReported(t *testing.T) {
	long := strings.Repeat("0a", 32)
	withoutID := func(document string) string { return strings.Replace(document, "id: "+bob, "custom_id: c", 1) }

	for name, c := range map[string]struct {
		document        string
		migrate, isHash bool
		warning, err    string
	}{
		"a SHA-256 dump":            {document: documentWithPassword("", long), migrate: true, isHash: true, warning: "taken as Kong's hashes"},
		"a SHA-256 export":          {document: documentWithPassword("_transform: false\n", long), isHash: true},
		"a generated password":      {document: documentWithPassword("", long), warning: "taken as the password"},
		"a declared password":       {document: withoutID(documentWithPassword("_transform: true\n", long)), migrate: true},
		"a migration without IDs":   {document: withoutID(documentWithPassword("", kongHashOfBob)), migrate: true, err: "--with-id"},
		"a load without IDs":        {document: withoutID(documentWithPassword("_transform: false\n", kongHashOfBob)), isHash: true, warning: "--with-id"},
		"40 digits without an ID":   {document: withoutID(documentWithPassword("", kongHashOfBob)), err: "add _transform: true"},
		"40 digits with an ID":      {document: documentWithPassword("", kongHashOfBob), err: "add _transform: true"},
		"40 digits added to a dump": {document: documentWithPassword("_info: {keep_existing_ids: true}\n", kongHashOfBob), err: "add _transform: true"},
		"a migration of decK's":     {document: documentWithPassword("", kongHashOfBob), migrate: true, isHash: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			warning := ""
			ctx := declarative.WithWarnings(t.Context(), func(line string) { warning += line })
			var m declarative.Migration // without Keep, it is a plain merge
			if c.migrate {
				m.Keep = func(string, schema.Object) bool { return true }
			}

			_, err := w.Migrate(ctx, strings.NewReader(c.document), m)
			if (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
				t.Fatalf("got %v, want %q", err, c.err)
			}
			if (warning == "") != (c.warning == "") || !strings.Contains(warning, c.warning) {
				t.Errorf("got the warning %q, want %q", warning, c.warning)
			}
			if err == nil && strings.Contains(c.document, w.password()) != c.isHash {
				t.Errorf("stored %s", w.password())
			}
		})
	}
}
