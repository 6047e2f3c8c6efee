package catalog_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestDumpHasWhatARestoreNeedsAndNoMore(t *testing.T) {
	noIDs := bulk.DumpOptions{NoIDs: true}
	const nameless = `{"services": [{"id": "$ID", "host": "h"}]}`
	const withID = `{"consumers": [{"id": "$ID", "username": "ann"}]}`
	const withoutID = `{"consumers": [{"username": "ann"}]}`
	const mentioned = `{"consumers": [{"id": "$ID", "username": "ann"}, {"username": "bob", "custom_id": "$ID"}]}`
	placeholders := strings.NewReplacer("$ID", numberedID(1), "$HASH", strings.Repeat("ab", 32))

	for _, c := range []struct {
		name         string
		options      bulk.DumpOptions
		stored, want string
		isExport     bool
	}{
		{name: "derived ID", stored: withoutID, want: withoutID},
		{name: "chosen ID", stored: withID, want: withID},
		{name: "chosen ID in a copy", options: noIDs, stored: withID, want: withoutID},
		{name: "ID without a name", options: noIDs, stored: nameless, want: nameless},
		{name: "mentioned ID", options: noIDs, stored: mentioned, want: mentioned},
		{
			name:   "age of lookalike usernames",
			stored: `{"consumers": [{"username": "ann", "created_at": 1}, {"username": "Ann", "created_at": 2}, {"username": "bob", "created_at": 3}]}`,
			want:   `{"consumers": [{"username": "Ann", "created_at": 2}, {"username": "ann", "created_at": 1}, {"username": "bob"}]}`,
		},
		{
			name: "children", options: noIDs,
			stored: `{"consumers": [{"username": "ann"}], "acls": [{"consumer": "ann", "group": "g"}]}`,
			want:   `{"consumers": [{"username": "ann", "acls": [{"group": "g"}]}]}`,
		},
		{
			name: "two parents", options: noIDs,
			stored: `{"consumers": [{"username": "ann"}], "services": [{"id": "$ID", "host": "h"}], "plugins": [{"name": "request-termination", "consumer": "ann", "service": "$ID"}]}`,
			want:   `{"consumers": [{"username": "ann"}], "services": [{"id": "$ID", "host": "h"}], "plugins": [{"name": "request-termination", "consumer": "ann", "service": "$ID"}]}`,
		},
		{
			name: "one team", options: bulk.DumpOptions{Selection: bulk.Selection{Tags: []string{"a"}}, NoIDs: true},
			stored: `{"consumers": [{"username": "ann"}], "acls": [{"consumer": "ann", "group": "g", "tags": ["a"]}, {"consumer": "ann", "group": "h", "tags": ["a", "b"]}]}`,
			want:   `{"acls": [{"consumer": "ann", "group": "g"}, {"consumer": "ann", "group": "h", "tags": ["a", "b"]}]}`,
		},
		{
			name: "password salted with the consumer's ID", options: noIDs, isExport: true,
			stored: `{"consumers": [{"id": "$ID", "username": "ann"}], "basicauth_credentials": [{"consumer": "ann", "username": "a", "password": "$HASH"}]}`,
			want:   `{"consumers": [{"id": "$ID", "username": "ann", "basicauth_credentials": [{"username": "a", "password": "$HASH"}]}]}`,
		},
		{
			name: "unusable credential", options: noIDs, isExport: true,
			stored: `{"consumers": [{"username": "ann"}], "keyauth_credentials": [{"id": "$ID", "consumer": "ann", "key": "{vault://env/k}"}]}`,
			want:   `{"consumers": [{"username": "ann", "keyauth_credentials": [{"id": "$ID", "key": "{vault://env/k}"}]}]}`,
		},
	} {
		w := newFixture(t) // a store remembers the IDs of deleted consumers
		w.load(`{}`)
		entities := bulk.Objects{}
		for kind, list := range decodeDump(t, placeholders.Replace(c.stored)) {
			for _, e := range list.([]any) {
				entities[kind] = append(entities[kind], e.(schema.Object))
			}
		}
		if _, err := w.ReplaceStored(t.Context(), entities); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}

		got, err := collectDump(t, w.Catalog, c.options)
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if diff := cmp.Diff(decodeDump(t, placeholders.Replace(c.want)), got.Entities); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
		if got.Stored != c.isExport {
			t.Errorf("%s: Stored = %t, want %t", c.name, got.Stored, c.isExport)
		}
	}
}

type collectedDump struct {
	*bulk.Dump
	Entities schema.Object
}

func collectDump(t *testing.T, c *catalog.Catalog, o bulk.DumpOptions) (collectedDump, error) {
	entities := schema.Object{}
	o.Emit = func(e bulk.Dumped) error {
		list, _ := entities[e.Kind].([]any)
		entities[e.Kind] = append(list, e.Fields)
		return nil
	}
	dump, err := c.Dump(bulk.WithSync(t.Context(), &bulk.Sync{}), "", o)
	return collectedDump{dump, entities}, err
}

func decodeDump(t *testing.T, text string) schema.Object {
	t.Helper()
	o, err := schema.DecodeObject([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestDumpLooksUpOutsideEntitiesByTheirCommonTags(t *testing.T) {
	w := newFixture(t)
	for tags, want := range map[string][]string{`["z", "y", "bob"]`: {"y", "z"}, `["bob"]`: nil} {
		w.load(`{
			"consumers": [{"username": "ann", "tags": ["ann", "z", "y"]}, {"username": "bob", "tags": ` + tags + `}],
			"acls": [{"consumer": "ann", "group": "g", "tags": ["team"]}, {"consumer": "bob", "group": "g", "tags": ["team"]}]}`)
		selection := bulk.Selection{Tags: []string{"team"}, Lookup: map[string][]string{"consumers": nil}}
		got, err := collectDump(t, w.Catalog, bulk.DumpOptions{Selection: selection})
		if (err != nil) != (want == nil) {
			t.Fatalf("tags %s: got %v, want refused %t", tags, err, want == nil)
		}
		if err == nil && !slices.Equal(got.Selection.Lookup["consumers"], want) {
			t.Errorf("tags %s: got %v, want %v", tags, got.Selection.Lookup, want)
		}
	}
}

func TestDumpHasTheAgeOfRoutesOnlyIfItBreaksTies(t *testing.T) {
	w := newFixture(t)
	w.insert("routes", schema.Object{"paths": []any{"/"}})
	for _, want := range []bool{false, true} {
		w.reopen(catalog.Options{Plugins: plugins.Bundled().Set, OlderRouteWins: want})
		dump, err := collectDump(t, w.Catalog, bulk.DumpOptions{})
		if err != nil {
			t.Fatal(err)
		}
		route := dump.Entities["routes"].([]any)[0].(schema.Object)
		if _, got := route["created_at"]; got != want {
			t.Errorf("OlderRouteWins %t: has created_at = %t, want %[1]t", want, got)
		}
	}
}
