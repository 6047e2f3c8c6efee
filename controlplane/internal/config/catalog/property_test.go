package catalog_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"uuid"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// generator generates random entities from their schemas, mostly valid ones. It draws from few names,
// to provoke collisions.
type generator struct {
	*rand.Rand
	w *fixture
	// ids holds the IDs of the created entities, by kind.
	ids map[string][]string
	// certs and keys are matching PEM pairs.
	certs, keys []string
}

func newGenerator(w *fixture, seed uint64) *generator {
	return &generator{Rand: rand.New(rand.NewPCG(seed, 0)), w: w, ids: map[string][]string{}}
}

// oneIn returns true with probability 1/n.
func (a *generator) oneIn(n int) bool { return a.IntN(n) == 0 }

func pick[T any](a *generator, list []T) T { return list[a.IntN(len(list))] }

// entity generates an entity of a kind. If partial is set, most fields are omitted.
func (a *generator) entity(def *entity.Def, partial bool) schema.Object {
	s := def.Schema
	o := a.record(s.Fields, partial)
	if s.SubschemaKey == "" {
		return o
	}
	names := []string{"env"}
	if def.Kind() == "plugins" {
		names = plugins.Bundled().Names()
	}
	if partial {
		delete(o, s.SubschemaKey)
		return o
	}
	name := pick(a, names)
	o[s.SubschemaKey] = name
	if sub, ok := s.Subschema(name); ok {
		for i := range sub.Fields {
			if f := &sub.Fields[i]; a.oneIn(2) {
				o[f.Name] = a.value(f)
			}
		}
	}
	return o
}

func (a *generator) record(fields []schema.Field, partial bool) schema.Object {
	o := schema.Object{}
	for i := range fields {
		f := &fields[i]
		switch {
		case f.Auto && !a.oneIn(20), f.Abstract, f.Hidden:
		case partial && !a.oneIn(5):
		case f.Required && f.Default == nil || a.oneIn(3):
			o[f.Name] = a.value(f)
		}
	}
	if a.oneIn(60) {
		o["unknown"] = "x"
	}
	return o
}

// value generates a value for a field. One value in thirty ignores the field's type and is probably
// invalid.
func (a *generator) value(f *schema.Field) any {
	if a.oneIn(30) {
		return pick(a, []any{
			nil, "", "a b", int64(-1), 1.5, true, []any{}, []any{nil}, schema.Object{}, schema.Object{"id": 1}, "{vault://env/x}", "\x00", "ü",
		})
	}
	if len(f.OneOf) > 0 {
		return pick(a, f.OneOf)
	}

	switch f.Type {
	case schema.String:
		return a.text(f)
	case schema.Integer, schema.Number:
		low, high := 0.0, 100.0
		if f.Between != nil {
			low, high = f.Between[0], f.Between[1]
		}
		return int64(low) + a.Int64N(int64(min(high-low, 1000))+1)
	case schema.Boolean:
		return a.oneIn(2)
	case schema.Set, schema.Array:
		list := []any{}
		for range a.IntN(4) {
			list = append(list, a.value(f.Elements))
		}
		return list
	case schema.Map:
		o := schema.Object{}
		for range a.IntN(3) {
			o[fmt.Sprintf("x-%d", a.IntN(5))] = a.value(f.Values)
		}
		return o
	case schema.Record:
		return a.record(f.Fields, a.oneIn(2))
	case schema.Foreign:
		if known := a.ids[f.Reference]; len(known) > 0 && !a.oneIn(10) {
			return schema.Object{"id": pick(a, known)}
		}
		return schema.Object{"id": uuid.New().String()}
	}
	return schema.Object{"any": int64(a.IntN(3))}
}

func (a *generator) text(f *schema.Field) string {
	n := a.IntN(8)
	switch f.CheckName {
	case "path", "router_path":
		return fmt.Sprintf("/p%d", n)
	case "host", "host_with_optional_port", "wildcard_host", "sni", "target":
		return fmt.Sprintf("h%d.example", n)
	case "ip", "ip_or_cidr":
		return fmt.Sprintf("10.0.0.%d", n)
	case "url":
		return fmt.Sprintf("http://h%d.example/", n)
	case "certificate":
		return pick(a, a.certs)
	case "key":
		return pick(a, a.keys)
	}
	switch {
	case f.UUID && len(a.ids["ca_certificates"]) > 0:
		return pick(a, a.ids["ca_certificates"])
	case f.UUID:
		return uuid.New().String()
	case f.Match == "^%u+$":
		return pick(a, []string{"GET", "POST"})
	case f.Name == "jwk":
		return fmt.Sprintf(`{"kty":"OKP","kid":"n%d","crv":"Ed25519","x":"eHg"}`, n)
	}
	return fmt.Sprintf("n%d", n)
}

// snapshot returns all entities by kind, and the store's position.
func (w *fixture) snapshot() (map[string][]schema.Object, store.Position) {
	w.t.Helper()
	out := map[string][]schema.Object{}
	for _, def := range w.kinds.All() {
		o := catalog.ListOptions{Size: catalog.MaxPageSize}
		page, err := w.List(w.t.Context(), def, o)
		if err != nil || page.Next != "" {
			w.t.Fatalf("list %s: %v, then %s", def.Kind(), err, page.Next)
		}
		if len(page.Entities) > 0 {
			out[def.Kind()] = page.Entities
		}
	}
	p, err := w.store.Position()
	if err != nil {
		w.t.Fatal(err)
	}
	return out, p
}

// writableKinds returns the kinds that the Admin API can write.
func (w *fixture) writableKinds() []*entity.Def {
	var out []*entity.Def
	for _, def := range w.kinds.All() {
		if !def.Schema.NoAdmin && def.Kind() != "tags" && def.Kind() != "workspaces" && !def.Hidden {
			out = append(out, def)
		}
	}
	return out
}

// randomWrite performs one random write and checks the result.
func (a *generator) randomWrite() {
	w := a.w
	w.t.Helper()
	def := pick(a, w.writableKinds())
	kind := def.Kind()
	var key catalog.Key
	if known := a.ids[kind]; len(known) > 0 && !a.oneIn(4) {
		key.ID = pick(a, known)
	} else {
		key.ID = uuid.New().String()
	}

	before, at := w.snapshot()
	var (
		written catalog.WriteResult
		err     error
		what    string
		in      schema.Object
	)
	switch n := a.IntN(10); {
	case n < 5:
		what, in = "insert", a.entity(def, false)
		written, err = w.Insert(w.t.Context(), def, in)
	case n < 7:
		what, in = "update", a.entity(def, true)
		written, err = w.Update(w.t.Context(), def, key, catalog.Scope{}, in)
	case n < 8:
		what, in = "upsert", a.entity(def, false)
		written, err = w.Upsert(w.t.Context(), def, key, catalog.Scope{}, in)
	default:
		what = "delete"
		written, err = w.Delete(w.t.Context(), def, key, catalog.Scope{})
	}
	if err != nil {
		a.checkRejected(what, kind, in, err, before, at)
		return
	}

	if what == "delete" {
		if _, err := w.Get(w.t.Context(), def, key, catalog.Scope{}); !errors.Is(err, reject.ErrNotFound) {
			w.t.Fatalf("%s %s is there after it was deleted: %v", kind, key.ID, err)
		}
		a.ids = map[string][]string{} // rebuild the list, because a delete can cascade to other kinds
		now, _ := w.snapshot()
		for kind, list := range now {
			for _, o := range list {
				a.ids[kind] = append(a.ids[kind], o["id"].(string))
			}
		}
		return
	}

	id, _ := written.Entity["id"].(string)
	got, err := w.Get(w.t.Context(), def, catalog.Key{ID: id}, catalog.Scope{})
	if err != nil {
		w.t.Fatalf("%s %s %v was written, and read: %v", what, kind, in, err)
	}
	delete(got, "ttl") // the ttl counts down between the write and the read
	delete(written.Entity, "ttl")
	if diff := cmp.Diff(written.Entity, got); diff != "" {
		w.t.Fatalf("%s %s %v is read back otherwise (-written +read):\n%s", what, kind, in, diff)
	}

	if !slices.Contains(a.ids[kind], id) {
		a.ids[kind] = append(a.ids[kind], id)
	}
}

// checkRejected checks that err is a proper rejection and that nothing changed.
func (a *generator) checkRejected(what, kind string, in schema.Object, err error, before map[string][]schema.Object, at store.Position) {
	w := a.w
	w.t.Helper()
	_, violates := errors.AsType[*schema.Violation](err)
	_, refused := errors.AsType[*reject.Error](err)
	if !violates && !refused && !errors.Is(err, reject.ErrNotFound) {
		w.t.Fatalf("%s %s %v failed otherwise than by a refusal: %v", what, kind, in, err)
	}
	after, now := w.snapshot()
	if diff := cmp.Diff(before, after); diff != "" || at != now {
		w.t.Fatalf("%s %s %v was refused (%v) and left a trace at %v (-before +after):\n%s", what, kind, in, err, now, diff)
	}
}

// checkConsistency looks up every entity by each of its keys, follows its references and runs the
// store's self-check.
func (a *generator) checkConsistency() {
	w := a.w
	w.t.Helper()
	ctx := w.t.Context()
	if err := w.store.Check(ctx); err != nil {
		w.t.Fatalf("the store is not consistent: %v", err)
	}

	all, _ := w.snapshot()
	exists := map[string]bool{}
	for kind, list := range all {
		for _, o := range list {
			exists[kind+" "+o["id"].(string)] = true
		}
	}

	contains := func(def *entity.Def, o catalog.ListOptions, id any) bool {
		o.Size = catalog.MaxPageSize
		page, err := w.List(ctx, def, o)
		if err != nil {
			w.t.Fatal(err)
		}
		return slices.ContainsFunc(page.Entities, func(e schema.Object) bool { return e["id"] == id })
	}

	for _, def := range w.writableKinds() {
		page, err := w.List(ctx, def, catalog.ListOptions{Size: catalog.MaxPageSize, JSON: true})
		if err != nil {
			w.t.Fatal(err)
		}
		if want, err := schema.EncodeJSON(all[def.Kind()]); page.JSON != nil && !def.Schema.TTL && (err != nil || string(want) != "["+string(page.JSON)+"]") {
			w.t.Errorf("%s listed as JSON: %s, want %s", def.Kind(), page.JSON, want)
		}

		for _, o := range all[def.Kind()] {
			if name, _ := o[def.Schema.EndpointKey].(string); name != "" && def.Kind() != "targets" && def.Schema.EndpointKey != "" {
				got, err := w.Get(ctx, def, catalog.Key{Value: name}, catalog.Scope{})
				if err != nil || got["id"] != o["id"] {
					w.t.Errorf("%s %v by its %s %q: %v, %v", def.Kind(), o["id"], def.Schema.EndpointKey, name, got, err)
				}
				if !contains(def, catalog.ListOptions{NameContains: name}, o["id"]) {
					w.t.Errorf("%s %v is not listed by its name %s", def.Kind(), o["id"], name)
				}
			}

			for i := range def.Schema.Fields {
				f := &def.Schema.Fields[i]
				ref, _ := o[f.Name].(schema.Object)
				id, _ := ref["id"].(string)
				if f.Type != schema.Foreign || id == "" {
					continue
				}
				if !exists[f.Reference+" "+id] {
					w.t.Errorf("%s %v refers to %s %s, which is not there", def.Kind(), o["id"], f.Reference, id)
				}
				if !contains(def, catalog.ListOptions{Scope: catalog.Scope{Field: f.Name, ParentID: id}}, o["id"]) {
					w.t.Errorf("%s %v is not listed below %s %s", def.Kind(), o["id"], f.Reference, id)
				}
			}

			tags, _ := o["tags"].([]any)
			for _, tag := range tags {
				if !contains(def, catalog.ListOptions{Tags: []string{tag.(string)}}, o["id"]) {
					w.t.Errorf("%s %v is not listed by its tag %v", def.Kind(), o["id"], tag)
				}
			}
		}
	}
}

func randomWrites(t *testing.T, seed uint64, steps int) {
	w := newFixture(t)
	a := newGenerator(w, seed)
	cert, key := newKeyPair(t)
	a.certs, a.keys = []string{cert}, []string{key}
	for range steps {
		a.randomWrite()
	}
	a.checkConsistency()
	total := 0
	for _, ids := range a.ids {
		total += len(ids)
	}
	t.Logf("seed %d: %d entities of %d kinds after %d writes", seed, total, len(a.ids), steps)
}

// TestRandomWrites checks that accepted writes read back as returned, that rejected writes have no
// effect, and that indexes and references stay consistent.
func TestRandomWrites(t *testing.T) {
	testkit.Integration(t)
	for seed := range uint64(3) {
		randomWrites(t, seed, 150)
	}
}

func FuzzRandomWrites(f *testing.F) {
	f.Add(uint64(100))
	f.Fuzz(func(t *testing.T, seed uint64) { randomWrites(t, seed, 60) })
}
