package audit_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

type fixture struct {
	*testing.T
	store   *bolt.Store
	log     *audit.Log
	catalog *catalog.Catalog
	kinds   *entity.Kinds
	now     time.Time
}

func newFixture(t *testing.T, change func(*audit.Options)) *fixture {
	t.Helper()
	st, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(t.TempDir(), "s.db")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	f := &fixture{T: t, store: st, now: time.Unix(1_800_000_000, 0)}
	f.kinds = entity.NewKinds(entity.Options{Plugins: plugins.Bundled().Schema, Extra: plugins.Bundled().Entities()})
	o := audit.Options{Store: st, Kinds: f.kinds, Now: func() time.Time { return f.now }}
	if change != nil {
		change(&o)
	}
	if f.log, err = audit.New(o); err != nil {
		t.Fatal(err)
	}
	if f.catalog, err = catalog.New(t.Context(), catalog.Options{Plugins: plugins.Bundled().Set, Store: f.log.Store(), Kinds: f.kinds}); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fixture) contextFor(name string) (context.Context, *audit.Request) {
	r := &audit.Request{ID: "r-" + name, Method: "POST", Path: "/x", ClientIP: "192.0.2.7", UserID: "u", UserName: name, At: f.now}
	return audit.WithRequest(f.Context(), r), r
}

func (f *fixture) insert(ctx context.Context, kind string, o schema.Object) catalog.WriteResult {
	f.Helper()
	w, err := f.catalog.Insert(ctx, f.kinds.ByKind(kind), o)
	if err != nil {
		f.Fatal(err)
	}
	return w
}

func (f *fixture) objects(q audit.Query) []schema.Object {
	f.Helper()
	page, err := f.log.Objects(f.Context(), q)
	if err != nil {
		f.Fatal(err)
	}
	return page.Entries
}

func TestChangesAreRecordedWithTheirRevision(t *testing.T) {
	f := newFixture(t, nil)
	ctx, r := f.contextFor("luka")
	w := f.insert(ctx, "services", schema.Object{"name": "one", "host": "a.example"})
	f.now = f.now.Add(time.Second)
	if _, err := f.catalog.Update(ctx, f.kinds.ByKind("services"), catalog.Key{Value: "one"}, catalog.Scope{}, schema.Object{"retries": int64(2)}); err != nil {
		t.Fatal(err)
	}
	f.now = f.now.Add(time.Second)
	last, err := f.catalog.Delete(ctx, f.kinds.ByKind("services"), catalog.Key{Value: "one"}, catalog.Scope{})
	if err != nil {
		t.Fatal(err)
	}

	entries := f.objects(audit.Query{Equal: map[string]string{"dao_name": "services"}})
	if len(entries) != 3 {
		t.Fatalf("%d lines", len(entries))
	}
	for i, want := range []string{"delete", "update", "create"} { // newest first
		if entries[i]["operation"] != want || entries[i]["entity_name"] != "one" ||
			entries[i]["rbac_user_name"] != "luka" || entries[i]["request_id"] != "r-luka" {
			t.Errorf("line %d: %v", i, entries[i])
		}
	}

	if entries[2]["revision"] != int64(w.Position.Revision) || entries[0]["revision"] != int64(last.Position.Revision) {
		t.Errorf("revisions %v and %v, want %d and %d", entries[2]["revision"], entries[0]["revision"], w.Position.Revision, last.Position.Revision)
	}
	if got := fmt.Sprint(entries[1]["changed"]); !strings.Contains(got, "retries") || strings.Contains(got, "host") {
		t.Errorf("changed %s", got)
	}
	if r.Changed() != 3 {
		t.Errorf("the request changed %d", r.Changed())
	}

	if err := f.store.View(t.Context(), func(tx store.Tx) error {
		return tx.ChangeSets(w.Position.Revision-1, func(set *store.ChangeSet) bool {
			if set.Actor != "luka" {
				t.Errorf("revision %d is of %q", set.To.Revision, set.Actor)
			}
			return true
		})
	}); err != nil {
		t.Fatal(err)
	}
}

func TestFailedAndNoOpWritesAreNotRecorded(t *testing.T) {
	f := newFixture(t, nil)
	ctx, r := f.contextFor("luka")
	if _, err := f.catalog.Insert(ctx, f.kinds.ByKind("services"), schema.Object{"name": "one"}); err == nil {
		t.Fatal("a service without a host")
	}
	st := f.log.Store()
	if _, err := st.Update(ctx, store.Info{}, func(tx store.WriteTx) error {
		if err := tx.Put("services", "a", []byte(`{}`), nil); err != nil {
			return err
		}
		return errors.New("no")
	}); err == nil {
		t.Fatal("no error")
	}
	if _, err := st.Update(ctx, store.Info{}, func(tx store.WriteTx) error {
		if err := tx.Put("services", "a", []byte(`{}`), nil); err != nil {
			return err
		}
		return tx.Delete("services", "a")
	}); err != nil {
		t.Fatal(err)
	}
	if entries := f.objects(audit.Query{Equal: map[string]string{"dao_name": "services"}}); len(entries) != 0 || r.Changed() != 0 {
		t.Errorf("recorded %v", entries)
	}
}

func TestSecretsAreMasked(t *testing.T) {
	f := newFixture(t, nil)
	ctx, _ := f.contextFor("luka")
	consumer := f.insert(ctx, "consumers", schema.Object{"username": "bob"})
	ref := schema.Object{"id": consumer.Entity["id"]}

	const secret = "very-secret-value"
	f.insert(ctx, "keyauth_credentials", schema.Object{"consumer": ref, "key": secret})
	f.insert(ctx, "basicauth_credentials", schema.Object{"consumer": ref, "username": "bu", "password": secret})
	f.insert(ctx, "hmacauth_credentials", schema.Object{"consumer": ref, "username": "hu", "secret": secret})
	f.insert(ctx, "jwt_secrets", schema.Object{"consumer": ref, "key": "issuer", "secret": secret})
	f.insert(ctx, "plugins", schema.Object{"name": "rate-limiting", "config": schema.Object{
		"minute": int64(5), "policy": "redis", "redis": schema.Object{"host": "redis.example", "password": secret},
	}})

	masked := 0
	for _, entry := range f.objects(audit.Query{Size: 1000}) {
		text := fmt.Sprint(entry)
		if strings.Contains(text, secret) {
			t.Errorf("a secret of %s: %s", entry["dao_name"], text)
		}
		if entry["removed_from_entity"] != nil {
			masked++
		}
		if entry["dao_name"] == "plugins" && !strings.Contains(text, "redis.example") {
			t.Errorf("the host is gone: %s", text)
		}
		if entry["dao_name"] == "jwt_secrets" && entry["entity_name"] != "issuer" {
			t.Errorf("the key of a jwt secret is its name: %s", text)
		}
	}

	if masked != 5 {
		t.Errorf("%d lines have something masked", masked)
	}
}

func TestPagesAndFilters(t *testing.T) {
	f := newFixture(t, nil)
	start := f.now
	for i := range 25 {
		f.now = f.now.Add(time.Second)
		_, r := f.contextFor(fmt.Sprintf("u%d", i%2))
		f.log.RecordRequest(r, 400+i%2, "")
	}
	if err := f.log.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}

	read := func(q audit.Query) audit.Page {
		t.Helper()
		p, err := f.log.Requests(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}

	var seen []int64
	q := audit.Query{Size: 10}
	for {
		p := read(q)
		if p.Total != 25 {
			t.Errorf("total %d", p.Total)
		}
		for _, entry := range p.Entries {
			at, _ := entry["request_timestamp"].(int64)
			seen = append(seen, at)
		}
		if q.Offset = p.Next; p.Next == "" {
			break
		}
	}
	if len(seen) != 25 || seen[0] != start.Unix()+25 || seen[24] != start.Unix()+1 {
		t.Errorf("pages have %v", seen)
	}

	if p := read(audit.Query{Equal: map[string]string{"rbac_user_name": "u1", "status": "401"}}); len(p.Entries) != 12 {
		t.Errorf("%d lines of u1", len(p.Entries))
	}
	p := read(audit.Query{After: start.Add(5 * time.Second), Before: start.Add(10 * time.Second)})
	if len(p.Entries) != 5 || p.Entries[0]["request_timestamp"] != start.Unix()+9 || p.Entries[4]["request_timestamp"] != start.Unix()+5 {
		t.Errorf("from 5 to before 10: %v", p.Entries)
	}

	for _, bad := range []string{"x", "0000", strings.Repeat("z", 25)} {
		if _, err := f.log.Requests(t.Context(), audit.Query{Offset: bad}); !errors.Is(err, audit.ErrOffset) {
			t.Errorf("offset %q: %v", bad, err)
		}
	}
}

func TestRetention(t *testing.T) {
	f := newFixture(t, func(o *audit.Options) { o.MaxAge, o.MaxRecords = time.Hour, 10 })
	write := func(n int) {
		for range n {
			f.now = f.now.Add(time.Minute)
			_, r := f.contextFor("u")
			f.log.RecordRequest(r, 403, "no")
		}
		if err := f.log.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
	}

	count := func() (n int, newest any) {
		if err := f.log.Prune(t.Context()); err != nil {
			t.Fatal(err)
		}
		p, err := f.log.Requests(t.Context(), audit.Query{})
		if err != nil {
			t.Fatal(err)
		}
		if len(p.Entries) > 0 {
			newest = p.Entries[0]["request_timestamp"]
		}
		return p.Total, newest
	}

	write(25)
	if n, newest := count(); n != 10 || newest != f.now.Unix() {
		t.Errorf("%d records are left, the newest of %v", n, newest)
	}

	f.now = f.now.Add(55 * time.Minute)
	if n, _ := count(); n != 5 {
		t.Errorf("%d records are left after 55 minutes", n)
	}

	f.now = f.now.Add(time.Hour)
	if n, _ := count(); n != 0 {
		t.Errorf("%d records are left after an hour", n)
	}

	if err := f.store.Check(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestIgnoreOptions(t *testing.T) {
	f := newFixture(t, func(o *audit.Options) {
		o.IgnoreMethods, o.IgnorePaths, o.IgnoreKinds = []string{"GET"}, []string{"/status", "/x/*"}, []string{"consumers"}
	})

	for _, test := range []struct {
		method, path string
		status       int
		want         bool
	}{
		{"GET", "/services", 200, false},
		{"GET", "/services", 401, true},
		{"GET", "/services", 403, true},
		{"GET", "/services", 429, true},
		{"POST", "/services", 400, true},
		{"POST", "/status", 200, false},
		{"POST", "/x/y", 200, false},
		{"POST", "/xy", 200, true},
	} {
		before, err := f.log.Requests(t.Context(), audit.Query{})
		if err != nil {
			t.Fatal(err)
		}

		f.log.RecordRequest(&audit.Request{Method: test.method, Path: test.path, At: f.now}, test.status, "")
		if err := f.log.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}

		after, err := f.log.Requests(t.Context(), audit.Query{})
		if err != nil {
			t.Fatal(err)
		}
		if got := after.Total > before.Total; got != test.want {
			t.Errorf("%s %s %d: recorded is %v", test.method, test.path, test.status, got)
		}
	}

	ctx, _ := f.contextFor("u")
	f.insert(ctx, "consumers", schema.Object{"username": "bob"})
	if entries := f.objects(audit.Query{Equal: map[string]string{"dao_name": "consumers"}}); len(entries) != 0 {
		t.Errorf("recorded %v", entries)
	}
}

// TestQueueOverflowIsRecorded overflows the queue and checks that the log reports the dropped entries.
func TestQueueOverflowIsRecorded(t *testing.T) {
	f := newFixture(t, nil)
	for range 5000 {
		_, r := f.contextFor("u")
		f.log.RecordRequest(r, 401, "no")
	}
	if err := f.log.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}

	p, err := f.log.Requests(t.Context(), audit.Query{Size: 1000})
	if err != nil {
		t.Fatal(err)
	}
	told := false
	for _, entry := range p.Entries {
		told = told || entry["reason"] == "904 requests arrived too fast to be recorded"
	}
	if p.Total != 4097 || !told {
		t.Errorf("%d records, told: %v", p.Total, told)
	}

	ctx, r := f.contextFor("many")
	entities := make([]schema.Object, 1500)
	for i := range entities {
		entities[i] = schema.Object{"username": fmt.Sprintf("c%d", i)}
	}
	if _, err := f.catalog.Replace(ctx, map[string][]schema.Object{"consumers": entities}); err != nil {
		t.Fatal(err)
	}

	if r.Changed() != 1500 {
		t.Errorf("the request changed %d", r.Changed())
	}
	page, err := f.log.Objects(t.Context(), audit.Query{Equal: map[string]string{"more": "500"}})
	if err != nil || len(page.Entries) != 1 {
		t.Errorf("nothing says that there are 500 more: %v %v", page.Entries, err)
	}
}

// TestRuntimeWritesAreNotRecorded checks that entities that nodes write while serving traffic, such as
// OAuth 2.0 tokens, are not logged.
func TestRuntimeWritesAreNotRecorded(t *testing.T) {
	f := newFixture(t, nil)
	kind := ""
	for _, def := range f.kinds.All() {
		if def.Schema.Runtime {
			kind = def.Kind()
		}
	}
	if kind == "" {
		t.Skip("no kind is written by nodes")
	}
	ctx, _ := f.contextFor("luka")
	for i, ctx := range []context.Context{t.Context(), ctx} {
		if _, err := f.log.Store().Update(ctx, store.Info{}, func(tx store.WriteTx) error {
			return tx.Put(kind, fmt.Sprint(i), []byte(`{}`), nil)
		}); err != nil {
			t.Fatal(err)
		}
		if entries := f.objects(audit.Query{Equal: map[string]string{"dao_name": kind}}); len(entries) != i {
			t.Errorf("%d lines", len(entries))
		}
	}
}
