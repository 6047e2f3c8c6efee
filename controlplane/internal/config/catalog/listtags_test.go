package catalog_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestTagFiltersListWhatAScanFinds(t *testing.T) {
	w := newFixture(t)
	rnd := rand.New(rand.NewPCG(1, 1))
	// IDs with a long common prefix are the hard case of a seek.
	id := func(n int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012x", n) }
	tags := []string{"a", "ab", "b", "c", "d", "unused"}

	var routes, stored []schema.Object
	for i := range 120 {
		own := []any{}
		for rarity, tag := range tags[:5] {
			if rnd.IntN(2+rarity*rarity) < 2 {
				own = append(own, tag)
			}
		}
		service := schema.Object{"id": id(rnd.IntN(2))}
		name := fmt.Sprintf("r%03d", i)
		routes = append(routes, schema.Object{"id": id(i), "name": name, "paths": []any{"/"}, "tags": own, "service": service})
		stored = append(stored, schema.Clone(routes[i]))
	}
	services := []schema.Object{{"id": id(0), "host": "h"}, {"id": id(1), "host": "h"}}
	if _, err := w.Replace(t.Context(), map[string][]schema.Object{"services": services, "routes": stored}); err != nil {
		t.Fatal(err)
	}

	for range 200 {
		o := catalog.ListOptions{Size: 1 + rnd.IntN(30), AnyTag: rnd.IntN(2) == 0, SortBy: []string{"", "", "name"}[rnd.IntN(3)]}
		for range 1 + rnd.IntN(4) {
			o.Tags = append(o.Tags, tags[rnd.IntN(len(tags))])
		}
		if rnd.IntN(2) == 0 {
			o.Scope = catalog.Scope{Field: "service", ParentID: id(0)}
		}
		if rnd.IntN(4) == 0 {
			o.IDs = map[string]bool{}
			for range 60 {
				o.IDs[id(rnd.IntN(150))] = true // some do not exist
			}
		}

		var want []string
		for i, route := range routes {
			lacks := func(tag string) bool { return !slices.Contains(route["tags"].([]any), any(tag)) }
			matching := len(slices.DeleteFunc(slices.Clone(o.Tags), lacks))
			hasTags := matching == len(o.Tags) || o.AnyTag && matching > 0
			inScope := o.Scope.Field == "" || schema.GetString(route, "service.id") == o.Scope.ParentID
			hasID := o.IDs == nil || o.IDs[id(i)]
			if hasTags && inScope && hasID {
				want = append(want, schema.GetString(route, "name"))
			}
		}
		if got := w.names("routes", o); !slices.Equal(got, want) {
			t.Fatalf("List(%+v) = %v, want %v", o, got, want)
		}
	}
}
