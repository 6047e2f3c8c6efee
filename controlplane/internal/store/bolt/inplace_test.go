package bolt

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

func TestLoadWithLittleMemoryMakesTheSameChanges(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	ample := openWithEntities(t, 200)
	tight := openWithEntities(t, 200)
	tight.maxInPlace = 2

	for i := range 12 {
		step := mergeStep{added: map[string]string{}, only: map[string]bool{}}
		for range 1 + random.IntN(8) {
			step.added[fmt.Sprint(random.IntN(300))] = []string{"stay", fmt.Sprint("step", i)}[random.IntN(2)]
			step.only[fmt.Sprint(random.IntN(300))] = true
		}
		if i%5 == 0 {
			step.put = fmt.Sprint(random.IntN(300))
		}

		step.run(t, ample, i%2 == 0)
		step.run(t, tight, i%2 == 0)
		if ample.head.Load().root != tight.head.Load().root {
			t.Fatalf("step %d: the stores differ", i)
		}
		if err := tight.Check(t.Context()); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
	}
}

func TestInPlaceChangesAreBounded(t *testing.T) {
	s := openWithEntities(t, 0)
	s.maxInPlace = 10

	var load *bulkTx
	_, err := s.Load(t.Context(), store.Info{}, func(tx store.BulkTx) (err error) {
		load = tx.(*bulkTx)
		for kind, n := range map[string]int{"a": 7, "b": 4, "c": 6} {
			for i := range n {
				err = errors.Join(err, tx.Add(kind, fmt.Sprint(i), []byte("x"), nil))
			}
		}
		scope := store.MergeScope{Kinds: []string{"a", "b", "c"}}
		return errors.Join(err, tx.Merge(scope, nil, func(_, _ string, _, _ []byte) error { return nil }))
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range load.merges {
		if want := m.kind == "a"; m.rewrites != want {
			t.Errorf("kind %s is rewritten: %t, want %t", m.kind, m.rewrites, want)
		}
	}

	for bucket, want := range map[string]bool{"entity": true, "local": false} {
		records := slices.Repeat([]Record{{Bucket: bucket, Kind: "d", Key: []byte("1")}}, 11)
		if err := (&Replica{s}).Apply(records); errors.Is(err, errTooManyRecords) != want {
			t.Errorf("Apply of 11 records of %s = %v, want too many: %t", bucket, err, want)
		}
	}
}
