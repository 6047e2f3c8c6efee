package catalog_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const largeRouteID = "00000000-0000-4000-8000-000000000001"

func numbered(format string, n int) (list []any) {
	for i := range n {
		list = append(list, fmt.Sprintf(format, i))
	}
	return list
}

func routeOfSize(hosts, paths int) schema.Object {
	return schema.Object{"id": largeRouteID, "hosts": numbered("h%d.test", hosts), "paths": numbered("/p%d", paths)}
}

func declareRoutes(routes ...schema.Object) bulk.Declaration {
	return bulk.Declaration{Workspace: "default", Entities: bulk.Objects(map[string][]schema.Object{"routes": routes})}
}

func TestEveryWriteRefusesARouteWithTooManyCombinations(t *testing.T) {
	w := newFixture(t)
	def := w.def("routes")
	key := catalog.Key{ID: largeRouteID}
	w.insert("routes", routeOfSize(1000, 100))
	withListeners := routeOfSize(100, 100)
	withListeners["listeners"] = numbered("l%d", 11)
	for want, route := range map[string]schema.Object{
		"1000 hosts times 101 paths give 101000 combinations: the limit is 100000": routeOfSize(1000, 101),
		"100 hosts times 100 paths times 11 listeners give 110000 combinations":    withListeners,
	} {
		exported := declareRoutes(route)
		exported.Stored = true
		errs := map[string]error{"Validate": w.Validate(def, route)}
		_, errs["Insert"] = w.Insert(t.Context(), def, route)
		_, errs["Update"] = w.Update(t.Context(), def, key, catalog.Scope{}, route)
		_, errs["Prepare"] = w.Prepare(def, route, nil)
		_, errs["Declare"] = w.Declare(t.Context(), declareRoutes(route))
		_, errs["Preview"] = w.Preview(t.Context(), declareRoutes(route))
		_, errs["an edited dump"] = w.Declare(t.Context(), exported)
		_, errs["a reload"] = w.Declare(bulk.ForStartupFile(t.Context()), declareRoutes(route))
		for write, err := range errs {
			if !strings.Contains(refusal(err), want) {
				t.Errorf("%s: got %.300q, want %q", write, refusal(err), want)
			}
		}
	}
}

func TestStoredRouteWithTooManyCombinationsKeepsWorking(t *testing.T) {
	large := routeOfSize(400, 400)
	withoutID := maps.Clone(large)
	delete(withoutID, "id")
	dump := declareRoutes(withoutID)
	dump.KeepExistingIDs = true
	if _, err := newFixture(t).Declare(t.Context(), dump); err != nil {
		t.Errorf("a dump on a new gateway: %v", err)
	}

	w := newFixture(t)
	if _, err := w.Declare(bulk.ForStartupFile(t.Context()), declareRoutes(large)); err != nil {
		t.Fatalf("a startup file: %v", err)
	}

	saved := w.restorePoint("routes", large)
	if _, err := w.Declare(t.Context(), declareRoutes(large, schema.Object{"paths": []any{"/new"}})); err != nil {
		t.Errorf("a document that repeats it: %v", err)
	}
	if _, err := w.Prepare(w.def("routes"), large, large); err != nil {
		t.Errorf("a controller that repeats it: %v", err)
	}

	for _, c := range []struct {
		name    string
		patch   schema.Object
		refused bool
	}{
		{"an unrelated update", schema.Object{"strip_path": false}, false},
		{"another path", routeOfSize(400, 401), true},
		{"fewer paths", routeOfSize(400, 399), false},
	} {
		_, err := w.Update(t.Context(), w.def("routes"), catalog.Key{ID: largeRouteID}, catalog.Scope{}, c.patch)
		if (err != nil) != c.refused {
			t.Errorf("%s: got %v, want refused = %t", c.name, err, c.refused)
		}
	}

	w.checkRestore("", saved)
}

func TestCombinationsThatADocumentAddsAreBounded(t *testing.T) {
	w := newFixture(t)
	var routes []schema.Object
	for i := range 11 {
		route := routeOfSize(400, 250)
		delete(route, "id")
		route["name"] = fmt.Sprint("r", i)
		routes = append(routes, route)
	}
	_, err := w.Preview(t.Context(), declareRoutes(routes...))
	if want := "the limit is 1000000"; !strings.Contains(refusal(err), want) {
		t.Errorf("11 new routes at their limit: got %.300q, want %q", refusal(err), want)
	}
	for _, n := range []int{10, 11} {
		if _, err := w.Declare(t.Context(), declareRoutes(routes[:n]...)); err != nil {
			t.Errorf("%d routes, of which at most 10 are new: %.300v", n, err)
		}
	}
}
