package catalog_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestAttachedEntitiesAreNotLostUnnoticed(t *testing.T) {
	const stored = `{
		"services": [{"name": "s", "host": "h", "tags": ["team"]}, {"name": "spare", "host": "spare", "tags": ["team"]}],
		"routes": [{"name": "r", "paths": ["/"], "service": "s", "tags": ["team"]}],
		"plugins": [{"name": "key-auth", "service": "s"}],
		"consumers": [{"username": "ann", "tags": ["people"]}],
		"keyauth_credentials": [{"key": "k", "consumer": "ann"}]}`
	const renamed = `{"services": [{"name": "new", "host": "new", "tags": ["team"]}]}`
	const moved = `{
		"services": [{"name": "spare", "host": "spare", "tags": ["team"]}],
		"routes": [{"name": "r", "paths": ["/"], "service": "spare", "tags": ["team"]}]}`

	w := newFixture(t)
	w.load(stored)

	for _, c := range []struct{ name, tag, document, warned, refused string }{
		{"parent stays", "team", `{"services": [{"name": "s", "host": "h", "tags": ["team"]}]}`, "belongs to", ""},
		{"parent is deleted", "team", `{}`, "is deleted with", ""},
		{"parent may be renamed", "team", renamed, "", "for a rename"},
		{"traffic moves away", "team", moved, "", `"key-auth"`},
		{"consumer has a new ID", "people", `{"consumers": [{"id": "` + numberedID(1) + `", "username": "ann", "tags": ["people"]}]}`, "", "for a rename"},
	} {
		var warnings string
		d := w.document(c.document)
		d.Selection.Tags = []string{c.tag}
		d.Warn = func(warning review.Warning) { warnings += warning.Message }

		_, err := w.Preview(t.Context(), d)
		if (err == nil) != (c.refused == "") || !strings.Contains(refusal(err), c.refused) {
			t.Errorf("%s: got the refusal %q, want %q", c.name, refusal(err), c.refused)
		}
		if !strings.Contains(warnings, c.warned) {
			t.Errorf("%s: got the warnings %q, want %q", c.name, warnings, c.warned)
		}
	}
}

func TestSkippedConsumersPluginGoesWithItsServiceUnlessAnotherTeamHasIt(t *testing.T) {
	w := newFixture(t)
	w.load(`{
		"services": [{"name": "s", "host": "h", "tags": ["team"]}],
		"consumers": [{"username": "ann"}],
		"plugins": [{"name": "request-termination", "service": "s", "consumer": "ann", "tags": ["portal"]}]}`)
	d := w.document(`{}`)
	d.Selection = bulk.Selection{Tags: []string{"team"}, SkipConsumers: true}
	if _, err := w.Declare(t.Context(), d); errorCode(err) != reject.CodeReferencedByOthers {
		t.Errorf("got %v, want a refusal because of the portal's plugin", err)
	}

	d = w.document(`{"services": [{"name": "new", "host": "new"}]}`)
	d.Selection.SkipConsumers = true
	// At startup, even a possible rename is no reason to refuse.
	got, err := w.Declare(bulk.ForStartupFile(t.Context()), d)
	if want := (bulk.Tally{Created: 1, Deleted: 2}); err != nil || got.Tally != want {
		t.Errorf("Declare = %+v, %v, want %+v", got.Tally, err, want)
	}
}

func TestSelectionCannotDeleteACertificateThatOthersList(t *testing.T) {
	w := newFixture(t)
	cert, key := newKeyPair(t)
	id := w.insert("certificates", schema.Object{"cert": cert, "key": key, "tags": []any{"team"}})["id"]
	w.insert("listeners", schema.Object{"name": "l", "port": 443, "protocol": "https", "certificates": []any{id}})
	d := w.document(`{}`)
	d.Selection.Tags = []string{"team"}
	if _, err := w.Declare(t.Context(), d); errorCode(err) != reject.CodeReferencedByOthers {
		t.Errorf("got %v, want a refusal because of the listener", err)
	}
}

func TestSelectionDeletesEveryGenerationOfItsOwnKind(t *testing.T) {
	w := newTeamsFixture(t, "cascade")
	d := w.document(`{}`)
	d.Selection.Tags = []string{"a"}
	_, err := w.Declare(t.Context(), d)
	if got := strings.Join(w.names("teams", catalog.ListOptions{}), " "); err != nil || got != "root" {
		t.Errorf("got the teams %q, %v, want only root", got, err)
	}
}

func TestRefusalShowsNoNameFromAnotherWorkspace(t *testing.T) {
	w := newFixture(t)
	cert, _ := newKeyPair(t)
	ca := w.insert("ca_certificates", schema.Object{"cert": cert, "tags": []any{"team"}})
	w.workspace("other").insert("services", schema.Object{"name": "confidential", "url": "https://h", "ca_certificates": []any{ca["id"]}})
	d := w.document(`{}`)
	d.Selection.Tags = []string{"team"}
	if _, err := w.Declare(t.Context(), d); errorCode(err) != reject.CodeReferencedByOthers || strings.Contains(refusal(err), "confidential") {
		t.Errorf("got %v, want a refusal without the service's name", err)
	}
}
