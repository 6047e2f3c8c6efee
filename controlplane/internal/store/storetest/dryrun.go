package storetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

var scriptKinds = []string{"a", "b", "local"}

// script is a generated transaction, which notes all that it sees. Its IDs and keys are few, so that they collide.
type script struct {
	t    *testing.T
	rnd  *rand.Rand
	seen []string
}

func (g *script) note(values ...any) { g.seen = append(g.seen, fmt.Sprintln(values...)) }

func (g *script) pick(n int) string { return fmt.Sprint(g.rnd.IntN(n)) }

func (g *script) indexes(kind string) []store.Index {
	return []store.Index{unique(kind+".u", g.pick(30)), multi(kind+".m", g.pick(2))}
}

func (g *script) readAll(r store.Tx) error {
	value, err := r.Meta("m")
	g.note(r.Position(), value, err)

	for _, kind := range scriptKinds {
		g.note(list(g.t, r, kind, "", 100), count(g.t, r, kind), scan(g.t, r, kind+".m", "0", "", 100))
		for key := range 30 {
			g.note(lookup(g.t, r, kind+".u", fmt.Sprint(key)))
		}
	}
	return nil
}

func (g *script) write(w store.WriteTx) error {
	kind := scriptKinds[g.rnd.IntN(2)]
	switch g.rnd.IntN(8) {
	case 0:
		return w.Delete(kind, g.pick(8))
	case 1:
		return w.PutLocal("local", g.pick(8), []byte(g.pick(3)), g.indexes("local"))
	case 2:
		return w.SetMeta("m", []byte(g.pick(100)))
	}
	return w.Put(kind, g.pick(8), []byte(g.pick(3)), g.indexes(kind))
}

func (g *script) update(w store.WriteTx) error {
	for range g.rnd.IntN(6) {
		if err := g.write(w); err != nil {
			return err
		}
	}
	return g.readAll(w)
}

func (g *script) load(w store.BulkTx) error {
	for range g.rnd.IntN(8) {
		kind := scriptKinds[g.rnd.IntN(2)]
		g.note(w.Add(kind, g.pick(12), []byte(g.pick(3)), g.indexes(kind)))
	}

	keep := func(_, _ string, body []byte) (bool, error) { return string(body) != "0", nil }
	scope := store.MergeScope{Kinds: scriptKinds[:2]}
	if g.rnd.IntN(3) == 0 {
		scope.Only = map[string]map[string]bool{"a": {g.pick(8): true}}
	}
	err := w.Merge(scope, keep, func(kind, id string, before, after []byte) error {
		g.note(kind, id, before, after)
		return nil
	})
	return errors.Join(err, g.readAll(w))
}

// runScript runs the transaction of a seed, and returns what it saw, including its error.
func runScript(t *testing.T, s store.Store, info store.Info, seed uint64) (seen []string, err error) {
	g := &script{t: t, rnd: rand.New(rand.NewPCG(seed, 1))}
	if seed%2 == 0 {
		_, err = s.Update(t.Context(), info, g.update)
	} else {
		_, err = s.Load(t.Context(), info, g.load)
	}
	g.note(err)
	return g.seen, err
}

// testDryRunEqualsWrite checks that a dry run has the reads, changes and error of its write, and leaves no trace.
func testDryRunEqualsWrite(t *testing.T, s store.Store) {
	contents := func() []string {
		g := &script{t: t}
		view(t, s, g.readAll)
		return g.seen
	}

	const rounds = 100
	failed := 0
	for seed := range uint64(rounds) {
		before := contents()
		previewed, _ := runScript(t, s, store.Info{DryRun: true, ForceRevision: true}, seed)
		equal(t, fmt.Sprint("store after dry run ", seed), contents(), before)

		written, err := runScript(t, s, store.Info{}, seed)
		equal(t, fmt.Sprint("dry run ", seed), previewed, written)
		if err != nil {
			failed++
		}
	}
	if failed < rounds/5 || failed > rounds*4/5 {
		t.Errorf("%d of %d writes failed, want a mix", failed, rounds)
	}
}

// inEachTransaction runs fn in an Update, and then in a Load.
func inEachTransaction(t *testing.T, s store.Store, info store.Info, fn func(store.WriteTx) error) {
	t.Helper()
	if _, err := s.Update(t.Context(), info, fn); err != nil {
		t.Errorf("Update(%+v): %v", info, err)
	}
	if _, err := s.Load(t.Context(), info, func(w store.BulkTx) error { return fn(w) }); err != nil {
		t.Errorf("Load(%+v): %v", info, err)
	}
}

func putNext(w store.WriteTx) error {
	return w.Put("a", fmt.Sprint(w.Position().Revision), []byte("x"), nil)
}

// testDryRunBlocksNoWrite writes from inside a dry run, so it deadlocks if a dry run blocks writes.
func testDryRunBlocksNoWrite(t *testing.T, s store.Store) {
	inEachTransaction(t, s, store.Info{DryRun: true}, func(w store.WriteTx) error {
		before := list(t, w, "a", "", 100)
		inEachTransaction(t, s, store.Info{}, putNext)
		inEachTransaction(t, s, store.Info{DryRun: true}, putNext)
		equal(t, "snapshot", list(t, w, "a", "", 100), before)
		return nil
	})
	equal(t, "revisions", len(changeSets(t, s, 0)), 4)
}

func testDryRunDuringWrite(t *testing.T, s store.Store) {
	inEachTransaction(t, s, store.Info{}, func(w store.WriteTx) error {
		committed := count(t, w, "a")
		err := putNext(w)
		inEachTransaction(t, s, store.Info{DryRun: true}, func(dry store.WriteTx) error {
			equal(t, "entities", count(t, dry, "a"), committed)
			return nil
		})
		return err
	})
}

func testDryRunOfLostStore(t *testing.T, s store.Store) {
	update(t, s, func(w store.WriteTx) error { return store.SetIdentity(w, store.Identity{Standing: store.Lost}) })

	inEachTransaction(t, s, store.Info{DryRun: true}, putNext)
	inEachTransaction(t, s, store.Info{DryRun: true, Confirms: store.Confirmed}, putNext)
	if _, err := s.Update(t.Context(), store.Info{}, putNext); !errors.Is(err, store.ErrLost) {
		t.Errorf("Update = %v, want %v", err, store.ErrLost)
	}
}
