package catalog_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestMergeFitsInWithTheEntitiesThatItKeeps(t *testing.T) {
	const id = `"00000000-0000-4000-8000-00000000000a"`
	const stored = `{
		"services": [{"id": ` + id + `, "name": "s", "host": "h"}],
		"consumers": [{"username": "ann", "custom_id": "1"}, {"username": "bob"}],
		"plugins": [{"name": "cors"}, {"id": "00000000-0000-4000-8000-000000000007", "name": "jwt"}],
		"keyauth_credentials": [{"id": ` + id + `, "key": "issued", "consumer": "ann"}, {"key": "declared", "consumer": "ann"}]}`
	const renamed = `"services": [{"id": ` + id + `, "name": "new", "host": "h"}], `
	routeTo := func(service string) string { return `"routes": [{"paths": ["/"], "service": ` + service + `}]` }

	w := newFixture(t)
	w.workspace("other").insert("services", schema.Object{"id": numberedID(9), "host": "h"})
	w.load(stored)

	for _, c := range []struct {
		name, lists string
		refused     bool
	}{
		{"reference by name", routeTo(`"s"`), false},
		{"reference by ID", routeTo(id), false},
		{"reference by another unique field", `"acls": [{"group": "g", "consumer": {"custom_id": "1"}}]`, false},
		{"reference to nothing", routeTo(`"missing"`), true},
		{"reference to another workspace", routeTo(`"` + numberedID(9) + `"`), true},
		{"reference by a name that is given up", renamed + routeTo(`"s"`), true},
		{"the same plugin", `"plugins": [{"name": "cors"}]`, false},
		{"a second plugin in one scope", `"plugins": [{"id": ` + id + `, "name": "cors"}]`, true},
		{"a scope that is given up", `"plugins": [{"id": ` + id + `, "name": "jwt"}, {"id": "` + numberedID(7) + `", "name": "jwt", "service": "s"}]`, false},
		{"a consumer's own key", `"keyauth_credentials": [{"key": "issued", "consumer": "ann"}]`, false},
		{"another consumer's key", `"keyauth_credentials": [{"key": "issued", "consumer": "bob"}]`, true},
		{"the hash of another consumer's key", `"keyauth_credentials": [{"key_hash": "` + hashOfKey("issued") + `", "consumer": "bob"}]`, true},
		{"a key that moves by ID", `"keyauth_credentials": [{"id": ` + id + `, "key": "issued", "consumer": "bob"}]`, false},
		{"a document's key that moves", `"keyauth_credentials": [{"key": "declared", "consumer": "bob"}]`, false},
	} {
		d := w.document("{" + c.lists + "}")
		d.Merge = true
		_, err := w.Preview(t.Context(), d)
		namesEntity := errors.As(err, new(*bulk.ReplaceError))
		if (err != nil) != c.refused || namesEntity != c.refused {
			t.Errorf("%s: got %v, want a rejected entity %t", c.name, err, c.refused)
		}
	}
}

func TestMergeKeepsAnEntityThatOnceHadTheDeclaredName(t *testing.T) {
	const document = `{"consumers": [{"username": "ann"}]}`
	w := newFixture(t)
	w.load(document)
	for _, name := range []string{"bob", "eve"} {
		if _, err := w.Update(t.Context(), w.def("consumers"), catalog.Key{Value: "ann"}, catalog.Scope{}, schema.Object{"username": name}); err != nil {
			t.Fatal(err)
		}
		d := w.document(document)
		d.Merge = true
		if _, err := w.Declare(t.Context(), d); err != nil {
			t.Fatal(err)
		}
	}
	got := w.names("consumers", catalog.ListOptions{})
	if want := []string{"ann", "bob", "eve"}; !slices.Equal(got, want) {
		t.Errorf("got the consumers %v, want %v", got, want)
	}
}
