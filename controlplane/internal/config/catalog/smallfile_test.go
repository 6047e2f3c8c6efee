package catalog_test

import (
	"cmp"
	"context"
	"fmt"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// meteredStore counts the entities, index entries and logged changes that its transactions read.
type meteredStore struct {
	store.Store
	reads, merges int
}

func (s *meteredStore) View(ctx context.Context, fn func(store.Tx) error) error {
	return s.Store.View(ctx, func(tx store.Tx) error { return fn(meteredTx{tx, s}) })
}

func (s *meteredStore) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	return s.Store.Load(ctx, info, func(tx store.BulkTx) error { return fn(meteredLoad{tx, meteredTx{tx, s}}) })
}

type meteredTx struct {
	store.Tx
	s *meteredStore
}

func (t meteredTx) Get(kind, id string) ([]byte, error) {
	t.s.reads++
	return t.Tx.Get(kind, id)
}

func (t meteredTx) List(kind, after string, limit int, fn func(string, []byte) bool) error {
	return t.Tx.List(kind, after, limit, func(id string, body []byte) bool {
		t.s.reads++
		return fn(id, body)
	})
}

func (t meteredTx) Scan(index, key, after string, limit int, fn func(string) bool) error {
	return t.Tx.Scan(index, key, after, limit, func(id string) bool {
		t.s.reads++
		return fn(id)
	})
}

func (t meteredTx) History(first, last uint64, fn func(*store.ChangeSet) bool) error {
	return t.Tx.History(first, last, func(set *store.ChangeSet) bool {
		t.s.reads += len(set.Changes)
		return fn(set)
	})
}

type meteredLoad struct {
	store.BulkTx
	m meteredTx
}

func (t meteredLoad) Get(kind, id string) ([]byte, error) { return t.m.Get(kind, id) }

func (t meteredLoad) List(kind, after string, limit int, fn func(string, []byte) bool) error {
	return t.m.List(kind, after, limit, fn)
}

func (t meteredLoad) Scan(index, key, after string, limit int, fn func(string) bool) error {
	return t.m.Scan(index, key, after, limit, fn)
}

func (t meteredLoad) History(first, last uint64, fn func(*store.ChangeSet) bool) error {
	return t.m.History(first, last, fn)
}

// Merge counts the undeclared entities of the scope. The store's own tests show that it reads no others.
func (t meteredLoad) Merge(
	scope store.MergeScope, keep func(string, string, []byte) (bool, error), changed func(string, string, []byte, []byte) error,
) error {
	t.m.s.merges++
	return t.BulkTx.Merge(scope, func(kind, id string, body []byte) (bool, error) {
		t.m.s.reads++
		return keep(kind, id, body)
	}, changed)
}

// newCrowdedFixture has n customers and n routes in the default workspace, and n customers in the workspace "shop".
func newCrowdedFixture(t *testing.T, n int) (*fixture, *meteredStore) {
	t.Helper()
	w := newFixture(t)
	metered := &meteredStore{Store: w.store}
	var err error
	w.Catalog, err = catalog.New(t.Context(), catalog.Options{Store: metered, Kinds: w.kinds, Plugins: plugins.Bundled().Set})
	if err != nil {
		t.Fatal(err)
	}

	for _, workspace := range []string{"default", "shop"} {
		d := w.document(`{"services": [{"name": "s", "host": "h", "tags": ["shared"]}, {"name": "s2", "host": "h", "tags": ["shared"]}],
			"consumer_groups": [{"name": "gold", "tags": ["shared"]}],
			"plugins": [{"name": "key-auth", "service": "s"}, {"name": "request-termination", "consumer_group": "gold"}]}`)
		d.Workspace = workspace
		entities := d.Entities.(bulk.Objects)
		add := func(kind string, o schema.Object) { entities[kind] = append(entities[kind], o) }
		for i := range n {
			name := fmt.Sprint("n", i)
			add("consumers", schema.Object{"username": name, "tags": []any{"common", name}})
			add("keyauth_credentials", schema.Object{"consumer": name, "key": name, "tags": []any{"common", name}})
			add("acls", schema.Object{"consumer": name, "group": "paying"})
			add("consumer_group_consumers", schema.Object{"consumer": name, "consumer_group": "gold"})
			if workspace == "default" {
				add("routes", schema.Object{"name": name, "paths": []any{"/" + name}, "service": "s", "tags": []any{"common"}})
				add("plugins", schema.Object{"name": "key-auth", "route": name})
			}
		}
		if _, err := w.Declare(t.Context(), d); err != nil {
			t.Fatal(err)
		}
	}

	// The first review of a process reads the history.
	if _, err := w.Preview(t.Context(), w.document(`{"consumers": [{"username": "first"}]}`)); err != nil {
		t.Fatal(err)
	}
	return w, metered
}

// smallFile is a document without its outer braces. It is synced, unless it is merged or posted.
type smallFile struct {
	name, workspace, text string
	selection             bulk.Selection
	merge, post           bool
}

// cost previews and applies the file, and returns the reads of both.
func (f smallFile) cost(w *fixture, metered *meteredStore) int {
	w.t.Helper()
	d := w.document("{" + f.text + "}")
	d.Workspace = cmp.Or(f.workspace, d.Workspace)
	d.Selection = f.selection
	d.Merge = f.merge
	newContext := func() context.Context {
		if f.merge || f.post {
			return w.t.Context()
		}
		return bulk.WithSync(w.t.Context(), &bulk.Sync{})
	}

	metered.reads = 0
	metered.merges = 0
	if _, err := w.Preview(newContext(), d); err != nil {
		w.t.Fatalf("preview %s: %v", f.name, err)
	}
	result, err := w.Declare(newContext(), d)
	if err != nil || result.Tally == (bulk.Tally{}) {
		w.t.Fatalf("apply %s: got %+v and %v, want changes", f.name, result.Tally, err)
	}
	if metered.merges != 2 {
		w.t.Fatalf("%s: metered %d merges, want that of the preview and that of the write", f.name, metered.merges)
	}
	return metered.reads
}

func TestSmallFilesDoNotReadTheWholeStore(t *testing.T) {
	tagged := func(tags ...string) bulk.Selection {
		return bulk.Selection{Tags: tags, Lookup: map[string][]string{"services": {"shared"}, "consumer_groups": {"shared"}, "consumers": nil}}
	}
	route := func(service string) string {
		return `"routes": [{"name": "r", "paths": ["/r"], "service": "` + service + `", "tags": ["team"]}]`
	}
	const ann = `"consumers": [{"username": "ann", "tags": ["common", "ann"]}]`
	const member = `, "consumer_group_consumers": [{"consumer": "ann", "consumer_group": "gold"}]`
	key := func(fields string) string {
		return `, "keyauth_credentials": [{"consumer": "ann", "tags": ["common", "ann"], ` + fields + `}]`
	}
	hashed := key(`"key_hash": "` + hashOfKey("hashed") + `"`)
	const guard = `, "plugins": [{"name": "key-auth", "route": "r", "tags": ["team"]}]`
	const ordered = `, "plugins": [{"name": "key-auth", "ordering": {"before": {"access": ["cors"]}}}]`

	small, smallStore := newCrowdedFixture(t, 30)
	large, largeStore := newCrowdedFixture(t, 300)
	check := func(f smallFile) {
		inSmall := f.cost(small, smallStore)
		inLarge := f.cost(large, largeStore)
		if inLarge > 2*inSmall {
			t.Errorf("%s: %d reads, and %d in a store a tenth of the size", f.name, inLarge, inSmall)
		}
	}
	for _, f := range []smallFile{
		{name: "new route", text: route("s"), selection: tagged("team")},
		{name: "moved route", text: route("s2"), selection: tagged("team")},
		{name: "new guard", text: route("s2") + guard, selection: tagged("team")},
		{name: "posted with tags", text: route("s"), selection: tagged("team"), post: true},
		{name: "merged consumer", text: `"consumers": [{"username": "bob"}]`, merge: true},
		{name: "new customer", text: ann + member + key(`"key": "1"`), selection: tagged("ann")},
		{name: "rare tag first", text: ann + member + key(`"key": "2"`), selection: tagged("ann", "common")},
		{name: "rare tag last, revoked key", text: ann + member + key(`"key": "1"`), selection: tagged("common", "ann")},
		{name: "ended membership", text: ann, selection: tagged("ann")},
		{name: "deleted customer", workspace: "shop", selection: tagged("n1")},
		{name: "skipped consumers", workspace: "shop", text: `"services": [{"host": "h"}]`, selection: bulk.Selection{SkipConsumers: true}},
		{name: "new workspace", workspace: "team", text: ann + key(`"key": "3"`) + ordered},
		{name: "posted workspace", workspace: "team", text: ann + `, "routes": [{"name": "r", "paths": ["/"]}]`, post: true},
		{name: "emptied workspace", workspace: "team"},
	} {
		check(f)
	}

	// A new hash must be compared with every plain key, but a stored one need not.
	newHash := smallFile{name: "new hash", text: ann + hashed, selection: tagged("ann")}
	newHash.cost(small, smallStore)
	newHash.cost(large, largeStore)
	check(smallFile{name: "stored hash", text: ann + hashed + member, selection: tagged("ann")})
}
