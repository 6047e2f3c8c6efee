package catalog_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestOverriddenGuardsAreThoseOfAScan(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func() string { return []string{"", "", "a", "b"}[random.IntN(4)] }
	randomGuard := func() (entity.PluginScope, schema.Object) {
		s := entity.PluginScope{Service: pick(), Route: pick(), Consumer: pick()}
		if s.Consumer == "" {
			s.ConsumerGroup = pick()
		}
		o := schema.Object{"service": s.Service, "route": s.Route, "consumer": s.Consumer, "consumer_group": s.ConsumerGroup}
		maps.DeleteFunc(o, func(_ string, name any) bool { return name == "" })
		o["name"] = "request-termination"
		o["tags"] = []any{"allow-wrong_reference"} // its route may have another service
		return s, o
	}
	agree := func(a, b string) bool { return a == "" || b == "" || a == b }

	w := newFixture(t)
	for range 20 {
		d := w.document(`{"services": [{"name": "a", "host": "h"}, {"name": "b", "host": "h"}],
			"routes": [{"name": "a", "paths": ["/a"], "service": "a"}, {"name": "b", "paths": ["/b"]}],
			"consumers": [{"username": "a"}, {"username": "b"}], "consumer_groups": [{"name": "a"}, {"name": "b"}]}`)
		stored := map[entity.PluginScope]schema.Object{}
		for range 3 {
			scope, o := randomGuard()
			o["enabled"] = random.IntN(4) > 0
			stored[scope] = o
		}
		d.Entities.(bulk.Objects)["plugins"] = slices.Collect(maps.Values(stored))
		if _, err := w.Declare(t.Context(), d); err != nil {
			t.Fatal(err)
		}

		for range 10 {
			added, o := randomGuard()
			if stored[added] != nil {
				continue
			}
			service := added.Service
			if service == "" && added.Route == "a" {
				service = "a"
			}
			want := false
			for other, plugin := range stored {
				samePlace := agree(service, other.Service) && agree(added.Route, other.Route)
				sameCaller := agree(added.Consumer, other.Consumer) && agree(added.ConsumerGroup, other.ConsumerGroup)
				if samePlace && sameCaller && plugin["enabled"] == true && other.Precedence() < added.Precedence() {
					want = true
				}
			}

			p, err := w.Preview(t.Context(), bulk.Declaration{Workspace: "default", Entities: bulk.Objects{"plugins": {o}}, Merge: true})
			if err != nil {
				t.Fatal(err)
			}
			if (len(p.Notes) > 0) != want {
				t.Fatalf("adding %v to %v: got the notes %v, want a note: %t", o, stored, p.Notes, want)
			}
		}
	}
}

// A new catalog has remembered nothing, so it scans the history.
func TestRememberedRevocationsAreThoseOfAScan(t *testing.T) {
	w := newFixture(t)
	compacting, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(t.TempDir(), "db"), LogBytes: 8 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = compacting.Close() }()

	current := &struct{ store.Store }{w.store}
	newCatalog := func() *catalog.Catalog {
		c, err := catalog.New(t.Context(), catalog.Options{Store: current, Kinds: w.kinds, Plugins: plugins.Bundled().Set})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	w.Catalog = newCatalog()

	random := rand.New(rand.NewPCG(1, 2))
	randomDocument := func() string { return annWithKey(fmt.Sprintf(`"key%d"`, random.IntN(8))) }
	found := 0
	for step := range 70 {
		if step == 15 {
			current.Store = compacting // as after a restore
		}
		w.load(randomDocument())
		if random.IntN(3) == 0 {
			continue
		}

		d := w.document(randomDocument())
		got, err := w.Preview(t.Context(), d)
		if err != nil {
			t.Fatal(err)
		}
		want, err := newCatalog().Preview(t.Context(), d)
		if err != nil {
			t.Fatal(err)
		}
		if !maps.Equal(got.Revoked, want.Revoked) {
			t.Fatalf("step %d: got the revocations %v, want %v", step, got.Revoked, want.Revoked)
		}
		found += len(got.Revoked)
	}
	if found == 0 {
		t.Error("no document brought back a key")
	}
}
