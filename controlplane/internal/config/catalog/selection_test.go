package catalog_test

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// document returns the declaration of entities that are given in JSON, by kind.
func (w *fixture) document(text string) bulk.Declaration {
	w.t.Helper()
	var entities map[string][]schema.Object
	if err := json.Unmarshal([]byte(text), &entities); err != nil {
		w.t.Fatal(err)
	}
	return bulk.Declaration{Workspace: "default", Entities: bulk.Objects(entities)}
}

// load replaces the default workspace with a document.
func (w *fixture) load(text string) {
	w.t.Helper()
	if _, err := w.Declare(w.t.Context(), w.document(text)); err != nil {
		w.t.Fatalf("declare %s: %v", text, err)
	}
}

// refusal returns the text of an error, or of the first rejected entity's error in it.
func refusal(err error) string {
	if e, ok := errors.AsType[*bulk.ReplaceError](err); ok {
		return e.Failures[0].Err.Error()
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

func TestPartialDocumentChangesOnlyItsSelection(t *testing.T) {
	const stored = `{
		"services": [
			{"name": "a", "host": "h", "tags": ["a"]},
			{"name": "ab", "host": "h", "tags": ["a", "b"]},
			{"name": "c", "host": "h", "tags": ["c"]}],
		"routes": [{"name": "to-c", "paths": ["/"], "service": {"name": "c"}}],
		"consumers": [{"username": "ann", "custom_id": "1", "tags": ["ann"]}, {"username": "bob", "tags": ["bob"]}],
		"keyauth_credentials": [
			{"key": "ann-key", "consumer": {"username": "ann"}},
			{"key": "bob-key", "consumer": {"username": "bob"}, "tags": ["portal"]}]}`
	const newRoute = `{"routes": [{"name": "new", "paths": ["/new"], "service": {"name": "a"}, "tags": ["new"]}]}`

	tagged := func(tags ...string) bulk.Selection { return bulk.Selection{Tags: tags} }
	lookingUp := func(tags ...string) bulk.Selection {
		return bulk.Selection{Tags: []string{"new"}, Lookup: map[string][]string{"services": tags}}
	}

	w := newFixture(t)
	other := w.workspace("other")
	other.insert("services", schema.Object{"name": "elsewhere", "host": "h", "tags": []any{"a"}})
	names := func() []string {
		all := other.names("services", catalog.ListOptions{})
		for _, kind := range []string{"services", "routes", "consumers", "keyauth_credentials"} {
			all = append(all, w.names(kind, catalog.ListOptions{})...)
		}
		return all
	}

	for _, c := range []struct {
		name                       string
		selection                  bulk.Selection
		document, deleted, refused string
	}{
		{"one tag", tagged("a"), `{}`, "a ab", ""},
		{"all of two tags", tagged("a", "b"), `{}`, "ab", ""},
		{"declared", tagged("a"), `{"services": [{"name": "a", "host": "new", "tags": ["a"]}]}`, "ab", ""},
		{"without consumers", bulk.Selection{SkipConsumers: true}, `{}`, "a ab c to-c", ""},
		{"untagged child", tagged("ann"), `{}`, "ann ann-key", ""},
		{"child of another selection", tagged("bob"), `{}`, "", "refers to it"},
		{"route from outside", tagged("c"), `{}`, "", "refers to it"},
		{"unrelated newcomer", tagged("ann"), `{"consumers": [{"username": "eve", "tags": ["ann"]}]}`, "ann ann-key", ""},
		{"namesake outside", tagged("a"), `{"services": [{"name": "c", "host": "h", "tags": ["a"]}]}`, "", "already exists"},
		{"looked up", lookingUp("a"), newRoute, "", ""},
		{"not looked up", lookingUp("a", "b"), newRoute, "", "default_lookup_tags"},
		{"no lookup", lookingUp(), newRoute, "", "default_lookup_tags"},
	} {
		w.load(stored)
		before := names()
		d := w.document(c.document)
		d.Selection = c.selection
		_, err := w.Declare(t.Context(), d)
		if (err == nil) != (c.refused == "") || !strings.Contains(refusal(err), c.refused) {
			t.Errorf("%s: got the refusal %q, want %q", c.name, refusal(err), c.refused)
		}

		after := names()
		deleted := slices.DeleteFunc(before, func(name string) bool { return slices.Contains(after, name) })
		if got := strings.Join(deleted, " "); got != c.deleted {
			t.Errorf("%s: deleted %q, want %q", c.name, got, c.deleted)
		}
	}
}

func TestOwnershipOfEntitiesWithoutTheSelectedTags(t *testing.T) {
	const ann = `"consumers": [{"username": "ann", "tags": ["t"]}]`
	const member = ann + `, "consumer_groups": [{"name": "g", "tags": ["shared"]}], "consumer_group_consumers": [{"consumer": "ann", "consumer_group": "g"}]`
	const plugins = ann +
		`, "plugins": [{"name": "cors", "tags": ["t"]}, {"id": "` + syncedID + `", "name": "request-termination", "consumer": "ann", "tags": ["t"]}]`
	team := bulk.Selection{Tags: []string{"t"}}
	lookingUp := func(tags ...string) bulk.Selection {
		return bulk.Selection{Tags: team.Tags, Lookup: map[string][]string{"consumer_groups": tags}}
	}
	skipping := bulk.Selection{SkipConsumers: true}

	newFixture(t).checkSyncs([]syncCase{
		{name: "membership in a looked-up group", stored: member, document: ann, selection: lookingUp("shared"), want: "-consumer_group_consumers"},
		{name: "membership in another group", stored: member, document: ann, selection: lookingUp()},
		{name: "membership of another team", stored: member, selection: bulk.Selection{Tags: []string{"other"}}},
		{name: "skipped group", stored: member, selection: skipping},
		{name: "skipped plugin", stored: plugins, selection: skipping, want: "-cors"},
		{name: "skipped plugin with the tags", stored: plugins, selection: bulk.Selection{Tags: team.Tags, SkipConsumers: true}, want: "-cors"},
		{
			name:      "ID of a skipped plugin",
			stored:    plugins,
			selection: skipping,
			document:  `"plugins": [{"id": "` + syncedID + `", "name": "request-termination"}]`,
			refused:   "skip_consumers",
		},
		{name: "apply over an untagged entity", stored: `"consumers": [{"username": "ann"}]`, document: ann, selection: team, refused: "already exists"},
		{name: "merge over an untagged entity", stored: `"consumers": [{"username": "ann"}]`, document: ann, selection: team, merge: true, want: "~ann"},
		{
			name:      "merge over other tags",
			stored:    `"consumers": [{"username": "ann", "tags": ["other"]}]`,
			document:  ann,
			selection: team,
			merge:     true,
			refused:   "already exists",
		},
	})
}

func TestSelectionCannotListACertificateThatItDeletes(t *testing.T) {
	w := newFixture(t)
	cert, key := newKeyPair(t)
	w.insert("certificates", schema.Object{"id": syncedID, "cert": cert, "key": key, "tags": []any{"a"}})
	const listener = `"listeners": [{"name": "l", "port": 443, "protocol": "https", "certificates": ["` + syncedID + `"], "tags": ["a", "b"]}]`
	w.checkSyncs([]syncCase{
		{name: "kept", document: listener, selection: bulk.Selection{Tags: []string{"b"}}, want: "+l"},
		{name: "deleted", document: listener, selection: bulk.Selection{Tags: []string{"a"}}, refused: syncedID},
	})
}
