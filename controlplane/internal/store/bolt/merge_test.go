package bolt

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// mergeStep is one Load of the kind "a". The body of each added entity also names its index.
type mergeStep struct {
	added map[string]string
	only  map[string]bool
	// put is an ID that is written before the merge, or "".
	put string
}

// run deletes the entities in only, unless their body is "stay". It returns the calls of the callbacks.
func (step mergeStep) run(t *testing.T, s *Store, narrow bool) (calls []string, visited int) {
	t.Helper()
	scope := store.MergeScope{Kinds: []string{"a"}}
	if narrow {
		scope.Only = map[string]map[string]bool{"a": step.only}
	}
	keep := func(_, id string, body []byte) (bool, error) {
		if !narrow && !step.only[id] {
			return true, nil
		}
		calls = append(calls, "keep "+id)
		return string(body) == "stay", nil
	}

	var load *bulkTx
	_, err := s.Load(t.Context(), store.Info{}, func(tx store.BulkTx) error {
		load = tx.(*bulkTx)
		if step.put != "" {
			if err := tx.Put("a", step.put, []byte("stay"), nil); err != nil {
				return err
			}
		}
		for id, body := range step.added {
			indexes := []store.Index{{Name: "a." + body}, {Name: "a.id", Key: id, Exclusive: true}}
			if err := tx.Add("a", id, []byte(body), indexes); err != nil {
				return err
			}
		}
		return tx.Merge(scope, keep, func(_, id string, before, after []byte) error {
			calls = append(calls, fmt.Sprintf("%s from %q to %q", id, before, after))
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return calls, load.merges[0].visited
}

func openWithEntities(t *testing.T, n int) *Store {
	t.Helper()
	s, err := Open(t.Context(), Options{Path: filepath.Join(t.TempDir(), "db"), Key: bytes.Repeat([]byte{7}, keyBytes)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })

	fill := mergeStep{added: map[string]string{}}
	for i := range n {
		fill.added[fmt.Sprint(i)] = "first"
	}
	fill.run(t, s, false)
	return s
}

func TestNarrowedMergeEqualsAScan(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	narrowed := openWithEntities(t, 200)
	narrowed.rewriteThreshold = 0
	scanned := openWithEntities(t, 200)
	for i := range 40 {
		step := mergeStep{added: map[string]string{}, only: map[string]bool{}}
		size := []int{2, 8, 8, 200}[i%4]
		for range random.IntN(size) {
			step.added[fmt.Sprint(random.IntN(300))] = []string{"first", "stay", fmt.Sprint("step", i)}[random.IntN(3)]
		}
		for range random.IntN(size) {
			step.only[fmt.Sprint(random.IntN(300))] = true
		}
		if i%7 == 0 {
			step.put = fmt.Sprint(random.IntN(300))
		}

		got, _ := step.run(t, narrowed, true)
		want, _ := step.run(t, scanned, false)
		if !slices.Equal(got, want) {
			t.Fatalf("step %d: got the calls %q, want %q", i, got, want)
		}
		if narrowed.head.Load().root != scanned.head.Load().root {
			t.Fatalf("step %d: the stores differ", i)
		}
		if err := narrowed.Check(t.Context()); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
	}
}

func TestNarrowedMergeReadsOnlyItsScope(t *testing.T) {
	step := mergeStep{added: map[string]string{"1": "second", "new": "first"}, only: map[string]bool{"1": true, "2": true}}
	_, small := step.run(t, openWithEntities(t, 100), true)
	_, large := step.run(t, openWithEntities(t, 1000), true)
	if small == 0 || large != small {
		t.Errorf("the merge read %d of 100 entities and %d of 1000, want the same number", small, large)
	}
}
