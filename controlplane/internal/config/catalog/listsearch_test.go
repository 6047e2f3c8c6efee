package catalog_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// numberedID returns IDs that sort as their numbers do.
func numberedID(n int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", n) }

// listedValues returns a field of each entity in the order of the list, separated by spaces. It fails the
// test if a page has the wrong size.
func (w *fixture) listedValues(kind, field string, o catalog.ListOptions) string {
	w.t.Helper()
	var values []string
	for {
		page, err := w.List(w.t.Context(), w.def(kind), o)
		if err != nil {
			w.t.Fatalf("List(%+v): %v", o, err)
		}
		entities := page.Entities
		if page.JSON != nil {
			entities = decodeJSONPage(w.t, page)
		}
		isShort := page.Next != "" && len(entities) < o.Size
		isNeedless := o.Offset != "" && len(entities) == 0
		if isShort || isNeedless || len(entities) > o.Size {
			w.t.Fatalf("List(%+v): got a page of %d, want %d", o, len(entities), o.Size)
		}
		for _, e := range entities {
			values = append(values, schema.GetString(e, field))
		}
		if page.Next == "" {
			return strings.Join(values, " ")
		}
		o.Offset = page.Next
	}
}

// newListFixture has routes whose IDs are in the order of their lines, and one more in another workspace.
func newListFixture(t *testing.T) (w, other *fixture) {
	t.Helper()
	w = newFixture(t)
	service := schema.Object{"id": numberedID(100), "host": "h"}
	routes := []schema.Object{
		{"name": "cart", "created_at": 100, "paths": []any{"/b", "/Shop"}, "tags": []any{"x"}, "service": ref(service)},
		{"name": "Blog", "created_at": 9, "paths": []any{`~/v\d`}, "tags": []any{"x", "y"}},
		{"name": "shop", "created_at": 20, "hosts": []any{"example.com"}, "service": ref(service)},
		{"name": "Docs", "created_at": 20, "paths": []any{"/b"}, "tags": []any{"y"}, "service": ref(service)},
		{"name": "api", "created_at": 1000, "paths": []any{"/a"}, "tags": []any{"x", "y"}},
	}
	for i, route := range routes {
		route["id"] = numberedID(i + 1)
	}
	if _, err := w.Replace(t.Context(), bulk.Objects{"services": {service}, "routes": routes}); err != nil {
		t.Fatal(err)
	}
	other = w.workspace("other")
	other.insert("routes", schema.Object{"id": numberedID(0), "name": "other-shop", "paths": []any{"/"}, "tags": []any{"x"}})
	return w, other
}

func TestSearchAndSortListEachMatchOnceInOrder(t *testing.T) {
	w, _ := newListFixture(t)
	maskTaggedPaths := func(fields schema.Object) schema.Object {
		if fields["tags"] != nil {
			delete(fields, "paths")
		}
		return fields
	}

	for _, c := range []struct {
		name    string
		options catalog.ListOptions
		want    string
	}{
		{"names and paths in any case", catalog.ListOptions{Search: "SHOP"}, "cart shop"},
		{"escaped text", catalog.ListOptions{Search: `v\d`}, "Blog"},
		{"whole ID", catalog.ListOptions{Search: numberedID(4)}, "Docs"},
		{"part of an ID", catalog.ListOptions{Search: "4000"}, ""},
		{"search with tags", catalog.ListOptions{Search: "/", Tags: []string{"x", "y"}}, "Blog api"},
		{"search of masked values", catalog.ListOptions{Search: "shop", Redact: maskTaggedPaths}, "shop"},
		{"sort by masked values", catalog.ListOptions{SortBy: "paths", Redact: maskTaggedPaths}, "cart Blog shop Docs api"},
		{"permitted IDs", catalog.ListOptions{IDs: map[string]bool{numberedID(0): true, numberedID(2): true}}, "Blog"},
		{"no permitted IDs", catalog.ListOptions{IDs: map[string]bool{}}, ""},
		{"text in any case", catalog.ListOptions{SortBy: "name"}, "api Blog cart Docs shop"},
		{"numbers, then IDs", catalog.ListOptions{SortBy: "created_at"}, "Blog shop Docs cart api"},
		{"lists, then null", catalog.ListOptions{SortBy: "paths"}, "api Docs cart Blog shop"},
		{"reversed", catalog.ListOptions{SortBy: "paths", SortDesc: true}, "shop Blog cart Docs api"},
		{"newest matches", catalog.ListOptions{Search: "/", Newest: true}, "api cart Docs Blog"},
	} {
		for _, size := range []int{1, 2, 5} {
			c.options.Size = size
			if got := w.listedValues("routes", "name", c.options); got != c.want {
				t.Errorf("%s in pages of %d: got %q, want %q", c.name, size, got, c.want)
			}
		}
	}
}

func TestSortRefusesSecretsAndOffsetsOfAnotherOrder(t *testing.T) {
	w, _ := newListFixture(t)
	_, err := w.List(t.Context(), w.def("keyauth_credentials"), catalog.ListOptions{SortBy: "key"})
	if errorCode(err) != reject.CodeInvalidOptions {
		t.Errorf("sort by key: got %v, want invalid options", err)
	}
	for _, first := range []catalog.ListOptions{{}, {SortBy: "paths"}, {SortBy: "name", SortDesc: true}} {
		first.Size = 1
		page, err := w.List(t.Context(), w.def("routes"), first)
		if err != nil {
			t.Fatal(err)
		}
		_, err = w.List(t.Context(), w.def("routes"), catalog.ListOptions{SortBy: "name", Offset: page.Next})
		if errorCode(err) != reject.CodeInvalidOffset {
			t.Errorf("offset of %+v: got %v, want an invalid offset", first, err)
		}
	}
}

func TestSearchReadsAllOfALongList(t *testing.T) {
	w := newFixture(t)
	var consumers []schema.Object
	for i := range 1100 {
		consumers = append(consumers, schema.Object{"id": numberedID(i), "username": fmt.Sprint(i, "z")})
	}
	if _, err := w.Replace(t.Context(), bulk.Objects{"consumers": consumers}); err != nil {
		t.Fatal(err)
	}
	const want = "24z 124z 224z 324z 424z 524z 624z 724z 824z 924z 1024z"
	if got := w.listedValues("consumers", "username", catalog.ListOptions{Search: "24z", Size: 100}); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSearchFindsACertificateByItsSNI(t *testing.T) {
	w := newFixture(t)
	cert, key := newKeyPair(t)
	w.insert("certificates", schema.Object{"cert": cert, "key": key, "snis": []any{"blog.test"}})
	want := w.insert("certificates", schema.Object{"cert": cert, "key": key, "snis": []any{"shop.test"}})["id"]
	if got := w.listedValues("certificates", "id", catalog.ListOptions{Search: "Shop.", Size: 10}); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
