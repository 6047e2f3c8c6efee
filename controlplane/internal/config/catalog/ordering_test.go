package catalog_test

import (
	"errors"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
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
		document string
	}{
		{"route cors before jwt, global jwt before cors", []int{1}, "warned"},
		{"service cors before jwt, global jwt before cors", []int{1}, "warned"},
		{"route cors after jwt, service jwt after cors", []int{1}, "warned"},
		{"global cors before jwt, global jwt before cors, global key-auth before cors", []int{1}, "refused"},
		{"global cors, service cors before jwt, route jwt before cors", []int{2}, "warned"},
		{"service cors before jwt, route cors, route jwt before cors", nil, "accepted"},
		{"route cors before jwt, route+service cors, service jwt before cors", nil, "accepted"},
		{"global cors before jwt, route jwt before cors, route cors", nil, "accepted"},
		{"global cors before jwt, global jwt after cors, route jwt before cors, route cors after jwt", nil, "accepted"},
	} {
		w.load(orderingScopes)
		var writes []catalog.ManagedWrite
		var declared []drawn
		for i, text := range strings.Split(c.plugins, ", ") {
			declared = append(declared, drawn{"plugins", scopedOrdering(text)})
			writes = append(writes, w.managedPut("plugins", i, scopedOrdering(text)))
		}
		w.wantManagedRejections(c.plugins, c.rejected, writes...)

		document := []drawn{
			{"routes", schema.Object{"id": numberedID(101), "paths": []any{"/"}, "service": refToNumber(102)}},
			{"services", schema.Object{"id": numberedID(102), "host": "h"}},
		}
		if got := w.declare(append(document, declared...), false); got != c.document {
			t.Errorf("%s: the document is %s, want %s", c.plugins, got, c.document)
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

// drawOrderedPlugin returns a plugin in a random scope, usually with an ordering.
func drawOrderedPlugin(r *rand.Rand, names []string) schema.Object {
	order := r.Perm(len(names))
	text := []string{"global", "route", "route", "service", "route+service"}[r.IntN(5)] + " " + names[order[0]]
	if r.IntN(4) > 0 {
		text += []string{" before ", " before ", " before ", " after "}[r.IntN(4)] + names[order[1]]
	}
	return scopedOrdering(text)
}

// writeRandomly makes one write. Only a create or an update may be refused.
func (w *fixture) writeRandomly(r *rand.Rand, names []string) {
	ctx := w.t.Context()
	plugins := w.def("plugins")
	key := catalog.Key{ID: numberedID(r.IntN(8))}
	plugin := drawOrderedPlugin(r, names)
	var mustPass error
	switch r.IntN(16) {
	case 0, 1:
		_, mustPass = w.Delete(ctx, plugins, key, catalog.Scope{})
	case 2:
		_, mustPass = w.Update(ctx, plugins, key, catalog.Scope{}, schema.Object{"enabled": false})
	case 3:
		_, mustPass = w.Update(ctx, plugins, key, catalog.Scope{}, schema.Object{"tags": []any{"edited"}})
	case 4:
		_, _ = w.Update(ctx, plugins, key, catalog.Scope{}, schema.Object{"route": plugin["route"], "service": plugin["service"], "enabled": true})
	case 5: // cascades to the service's plugins
		_, mustPass = w.Delete(ctx, w.def("services"), catalog.Key{ID: numberedID(102)}, catalog.Scope{})
		w.insert("services", schema.Object{"id": numberedID(102), "host": "h"})
	default:
		_, _ = w.Upsert(ctx, plugins, key, catalog.Scope{}, plugin)
	}
	if mustPass != nil && !errors.Is(mustPass, reject.ErrNotFound) {
		w.t.Fatalf("a write that changes no ordering was refused: %v", mustPass)
	}
}

func TestLawAcceptedOrderingsCanBeDeclared(t *testing.T) {
	testkit.Integration(t)
	w := newFixture(t)
	empty := newFixture(t)
	cycles := 0
	var checked uint64

	for seed := range uint64(6) {
		w.load(`{"routes": [{"id": "` + numberedID(101) + `", "paths": ["/"]}], "services": [{"id": "` + numberedID(102) + `", "host": "h"}]}`)
		r := rand.New(rand.NewPCG(seed, 0))
		for step := range 100 {
			w.writeRandomly(r, []string{"cors", "jwt", "key-auth"}[:2+seed%2])
			entities, position := w.snapshot()
			if position.Revision == checked {
				continue
			}
			checked = position.Revision

			delete(entities, "workspaces")
			for _, target := range []*fixture{w, empty} {
				d := bulk.Declaration{Workspace: "default", Entities: bulk.Objects(entities), Stored: true}
				d.Warn = func(warning review.Warning) { cycles += strings.Count(warning.Message, "circular") }
				if _, err := target.Preview(t.Context(), d); err != nil {
					t.Fatalf("seed %d, step %d: the gateway's own entities are refused: %v", seed, step, err)
				}
			}
		}
	}

	if cycles == 0 {
		t.Error("no seed has left a cycle")
	}
}

func TestUncoveredCycleBlocksNoOtherWrite(t *testing.T) {
	w := newFixture(t)
	w.load(orderingScopes)
	w.insert("plugins", scopedOrdering("global cors before jwt"))
	override := w.insert("plugins", scopedOrdering("route cors"))
	member := w.restorePoint("plugins", w.insert("plugins", scopedOrdering("route jwt before cors")))
	w.checkRestore("", restoreAbsence("plugins", override))

	w.insert("plugins", scopedOrdering("route key-auth before cors"))
	w.checkRestore("", catalog.RestoreEntry{Kind: member.Kind, ID: member.ID})
	w.checkRestore("", member)
}

func TestControllerCanEditAPluginInAnUncoveredCycle(t *testing.T) {
	w := newFixture(t)
	w.load(orderingScopes)
	member := scopedOrdering("route jwt before cors")
	override := w.managedPut("plugins", 1, scopedOrdering("route cors"))
	w.wantManagedRejections("create", nil, w.managedPut("plugins", 0, scopedOrdering("global cors before jwt")), override, w.managedPut("plugins", 2, member))
	w.wantManagedRejections("delete the override", nil, catalog.ManagedWrite{Ref: override.Ref})
	member["instance_name"] = "edited"
	w.wantManagedRejections("edit", nil, w.managedPut("plugins", 2, member))
}

func TestConfigsOfDifferentTrafficFormNoCycle(t *testing.T) {
	w := newFixture(t)
	ofStreams := scopedOrdering("global prometheus before cors")
	ofStreams["protocols"] = []any{"tcp"}
	stored := w.insert("plugins", ofStreams)
	w.insert("plugins", scopedOrdering("global cors before prometheus"))

	_, err := w.Update(t.Context(), w.def("plugins"), catalog.Key{ID: stored["id"].(string)}, catalog.Scope{}, schema.Object{"protocols": []any{"http"}})
	if want := "prometheus before cors before prometheus"; !strings.Contains(refusal(err), want) {
		t.Errorf("got %v, want the cycle %s", err, want)
	}
}

func TestReviewNotesATagThatMakesARefusalAPlaceholder(t *testing.T) {
	w := newFixture(t)
	w.insert("plugins", schema.Object{"id": numberedID(1), "name": "request-termination"})

	for tag, want := range map[string]int{"other": 0, entity.PlaceholderTag: 1} {
		tagged := map[string][]schema.Object{"plugins": {{"id": numberedID(1), "name": "request-termination", "tags": []any{tag}}}}
		preview, err := w.Preview(t.Context(), bulk.Declaration{Workspace: "default", Entities: bulk.Objects(tagged)})
		if err != nil {
			t.Fatal(err)
		}
		if len(preview.Notes) != want {
			t.Errorf("tag %s: got the notes %v, want %d", tag, preview.Notes, want)
		}
	}
}
