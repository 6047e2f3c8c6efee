package catalog_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestOrderingRejectsCycles(t *testing.T) {
	w := newFixture(t)
	before := func(names ...any) schema.Object {
		return schema.Object{"before": schema.Object{"access": names}}
	}
	after := func(names ...any) schema.Object {
		return schema.Object{"after": schema.Object{"access": names}}
	}
	route := func(name string) schema.Object {
		r := w.insert("routes", schema.Object{"name": name, "paths": []any{"/" + name}})
		return schema.Object{"id": r["id"]}
	}
	a, b := route("a"), route("b")
	refused := func(o schema.Object, cycle string) {
		t.Helper()
		_, err := w.Insert(t.Context(), w.def("plugins"), o)
		if err == nil || !strings.Contains(err.Error(), "ordering: circular plugin ordering: "+cycle) {
			t.Errorf("%v: got %v, want %s", o, err, cycle)
		}
	}
	refused(schema.Object{"name": "cors", "ordering": before("cors")}, "cors before cors")
	w.insert("plugins", schema.Object{"name": "cors", "ordering": before("acl")})
	refused(schema.Object{"name": "acl", "config": schema.Object{"allow": []any{"x"}}, "ordering": before("cors")}, "")
	acl := func(extra schema.Object) schema.Object {
		o := schema.Object{"name": "acl", "config": schema.Object{"allow": []any{"x"}}}
		maps.Copy(o, extra)
		return o
	}
	// The global cors plugin also applies to a route.
	refused(acl(schema.Object{"route": a, "ordering": before("cors")}), "")
	// A route's own cors plugin overrides the global one.
	w.insert("plugins", schema.Object{"name": "cors", "route": a})
	created := w.insert("plugins", acl(schema.Object{"route": a, "ordering": before("cors")}))
	w.insert("plugins", acl(schema.Object{"route": b, "ordering": after("cors")}))
	// A disabled plugin cannot form a cycle until it is enabled.
	off := w.insert("plugins", acl(schema.Object{"enabled": false, "ordering": before("cors")}))
	_, err := w.Update(t.Context(), w.def("plugins"), catalog.Key{ID: off["id"].(string)}, catalog.Scope{}, schema.Object{"enabled": true})
	if err == nil || !strings.Contains(err.Error(), "ordering") {
		t.Errorf("enabled a circle: %v", err)
	}
	if _, err := w.Update(t.Context(), w.def("plugins"), catalog.Key{ID: created["id"].(string)}, catalog.Scope{}, schema.Object{"ordering": nil}); err != nil {
		t.Error(err)
	}
	// Whole configurations are checked, too.
	_, err = w.Replace(t.Context(), map[string][]schema.Object{"plugins": {
		{"name": "cors", "ordering": before("acl")}, acl(schema.Object{"ordering": before("cors")}),
	}})
	if err == nil {
		t.Error("a configuration with a circle is taken")
	}
}

// orderingScopes is a document with the route and service that scopedOrdering refers to.
const orderingScopes = `{
	"routes": [{"id": "00000000-0000-4000-8000-000000000101", "paths": ["/"], "service": "s"}],
	"services": [{"id": "00000000-0000-4000-8000-000000000102", "name": "s", "host": "h"}]}`

// scopedOrdering returns the plugin for a text such as "route+service cors before key-auth" or "global cors".
func scopedOrdering(text string) schema.Object {
	words := strings.Fields(text)
	o := schema.Object{"name": words[1]}
	for field, n := range map[string]int{"route": 101, "service": 102} {
		if strings.Contains(words[0], field) {
			o[field] = refToNumber(n)
		}
	}
	if len(words) > 2 {
		o["ordering"] = schema.Object{words[2]: schema.Object{"access": []any{words[3]}}}
	}
	return o
}

func TestOnlyPluginsThatRunTogetherFormACycle(t *testing.T) {
	w := newFixture(t)
	for _, c := range []struct {
		plugins string
		// rejected holds the position of the plugin that closes a cycle.
		rejected []int
	}{
		{"route cors before jwt, global jwt before cors", []int{1}},
		{"service cors before jwt, global jwt before cors", []int{1}},
		{"route cors after jwt, service jwt after cors", []int{1}},
		{"global cors before jwt, global jwt before cors, global key-auth before cors", []int{1}},
		{"global cors, service cors before jwt, route jwt before cors", []int{2}},
		{"service cors before jwt, route cors, route jwt before cors", nil},
		{"route cors before jwt, route+service cors, service jwt before cors", nil},
		{"global cors before jwt, route jwt before cors, route cors", nil},
		{"global cors before jwt, global jwt after cors, route jwt before cors, route cors after jwt", nil},
	} {
		w.load(orderingScopes)
		var writes []catalog.ManagedWrite
		var declared []schema.Object
		for i, text := range strings.Split(c.plugins, ", ") {
			declared = append(declared, scopedOrdering(text))
			writes = append(writes, w.managedPut("plugins", i, scopedOrdering(text)))
		}
		w.wantManagedRejections(c.plugins, c.rejected, writes...)

		_, err := w.Replace(t.Context(), map[string][]schema.Object{
			"plugins":  declared,
			"routes":   {{"id": numberedID(101), "paths": []any{"/"}, "service": refToNumber(102)}},
			"services": {{"id": numberedID(102), "host": "h"}},
		})
		var got []int
		if refused, ok := errors.AsType[*catalog.ReplaceError](err); ok {
			for _, failure := range refused.Failures {
				got = append(got, failure.Index)
			}
		} else if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(got, c.rejected) {
			t.Errorf("%s: Replace rejected the plugins %v, want %v", c.plugins, got, c.rejected)
		}
	}
}

func TestCycleCheckReadsEveryPluginOfItsWorkspaceOnly(t *testing.T) {
	w := newFixture(t)
	entities := map[string][]schema.Object{}
	for n := range 1001 {
		entities["services"] = append(entities["services"], schema.Object{"id": numberedID(n), "host": "h"})
		entities["plugins"] = append(entities["plugins"], schema.Object{"id": numberedID(n), "name": "cors", "service": refToNumber(n)})
	}
	maps.Copy(entities["plugins"][1000], scopedOrdering("global cors before jwt"))
	if _, err := w.Replace(t.Context(), entities); err != nil {
		t.Fatal(err)
	}
	w.workspace("other").insert("plugins", scopedOrdering("global jwt before cors"))
	if _, err := w.Insert(t.Context(), w.def("plugins"), scopedOrdering("global jwt before cors")); !strings.Contains(refusal(err), "circular") {
		t.Errorf("got %v, want a cycle with the last plugin", err)
	}
	// This would form a cycle only with the other workspace's plugin.
	w.insert("plugins", scopedOrdering("global cors before jwt"))
}
