package catalog_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestFilteredPagesHaveEveryMatchOnce(t *testing.T) {
	w := newFixture(t)
	for i, name := range []string{"Anna", "bob", `the "ann"`, `the "eve"`, "JOANN", "Änne"} {
		w.insert("consumers", schema.Object{"id": numberedID(i), "username": name, "tags": []any{"ann", fmt.Sprint(i % 3)}})
	}
	w.workspace("other").insert("consumers", schema.Object{"username": "hannah", "tags": []any{"0"}})

	for _, c := range []struct {
		filter catalog.ListOptions
		want   []string
	}{
		{catalog.ListOptions{NameContains: "aNN"}, []string{"Anna", "JOANN", `the "ann"`}},
		{catalog.ListOptions{NameContains: "ä"}, []string{"Änne"}},
		{catalog.ListOptions{NameContains: "ann", Tags: []string{"1"}}, []string{"JOANN"}},
		{catalog.ListOptions{Tags: []string{"0", "1"}}, nil},
		{catalog.ListOptions{Tags: []string{"0", "1"}, AnyTag: true}, []string{"Anna", "JOANN", "bob", `the "eve"`}},
	} {
		for _, size := range []int{1, 2, catalog.MaxPageSize} {
			c.filter.Size = size
			if got := w.names("consumers", c.filter); !slices.Equal(got, c.want) {
				t.Errorf("List(%+v) = %q, want %q", c.filter, got, c.want)
			}
			page, err := w.List(t.Context(), w.def("consumers"), c.filter)
			if want := min(size, len(c.want)); len(page.Entities) != want {
				t.Errorf("List(%+v) has %d entities, %v on its first page, want %d", c.filter, len(page.Entities), err, want)
			}
		}
	}

	if _, err := w.List(t.Context(), w.def("certificates"), catalog.ListOptions{NameContains: "a"}); errorCode(err) != reject.CodeInvalidOptions {
		t.Errorf("name filter on a kind without names: got %v, want an invalid option", err)
	}
}

func TestTagPagesHaveEveryRowOnceAcrossKinds(t *testing.T) {
	w := newFixture(t)
	w.insert("consumers", schema.Object{"id": numberedID(3), "username": "u", "tags": []any{"b", "a"}})
	w.insert("routes", schema.Object{"id": numberedID(2), "paths": []any{"/"}, "tags": []any{"b"}})
	w.insert("services", schema.Object{"id": numberedID(1), "host": "h", "tags": []any{"c", "a"}})
	for i := range 4 {
		w.insert("upstreams", schema.Object{"id": numberedID(i), "name": fmt.Sprint("u", i), "tags": []any{fmt.Sprint(i)}})
	}

	for tag, want := range map[string][]string{
		"":  {"consumers a", "consumers b", "routes b", "services a", "services c", "upstreams 0", "upstreams 1", "upstreams 2", "upstreams 3"},
		"3": {"upstreams 3"},
		"a": {"consumers a", "services a"},
	} {
		var got []string
		var page catalog.Page
		for range want {
			var err error
			page, err = w.Tagged(t.Context(), tag, 1, page.Next)
			if err != nil {
				t.Fatal(err)
			}
			for _, row := range page.Entities {
				got = append(got, fmt.Sprint(row["entity_name"], " ", row["tag"]))
			}
		}

		if !slices.Equal(got, want) || page.Next != "" {
			t.Errorf("tag %q: got %q and the offset %q, want %q and none", tag, got, page.Next, want)
		}
	}
}

func TestChildIsFoundOnlyUnderItsParent(t *testing.T) {
	w := newFixture(t)
	w.reopen(catalog.Options{Plugins: plugins.Bundled().Set, HashAPIKeys: true})
	w.insert("consumers", schema.Object{"id": numberedID(1), "username": "ann"})
	w.insert("consumers", schema.Object{"id": numberedID(2), "username": "bob"})
	for kind, field := range map[string]string{"keyauth_credentials": "key", "acls": "group"} {
		w.insert(kind, schema.Object{"id": numberedID(3), "consumer": refToNumber(1), field: "value"})
		for _, key := range []catalog.Key{{ID: numberedID(3)}, {Value: "value"}} {
			for parent, want := range map[int]error{1: nil, 2: reject.ErrNotFound} {
				scope := catalog.Scope{Field: "consumer", ParentID: numberedID(parent)}
				if _, err := w.Get(t.Context(), w.def(kind), key, scope); !errors.Is(err, want) {
					t.Errorf("Get(%s, %+v) under consumer %d = %v, want %v", kind, key, parent, err, want)
				}
				if _, err := w.Update(t.Context(), w.def(kind), key, scope, schema.Object{}); !errors.Is(err, want) {
					t.Errorf("Update(%s, %+v) under consumer %d = %v, want %v", kind, key, parent, err, want)
				}
			}
		}
	}
}
