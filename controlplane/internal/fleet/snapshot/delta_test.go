package snapshot_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
)

// countingStore counts the change sets that are read.
type countingStore struct {
	store.Store
	sets int
}

func (r *countingStore) ViewCached(fn func(store.Tx) error) error {
	return r.Store.ViewCached(func(tx store.Tx) error { return fn(countingTx{tx, r}) })
}

type countingTx struct {
	store.Tx
	r *countingStore
}

func (t countingTx) ChangeSets(after uint64, fn func(*store.ChangeSet) bool) error {
	return t.Tx.ChangeSets(after, func(c *store.ChangeSet) bool {
		t.r.sets++
		return fn(c)
	})
}

// Building a delta blocks other nodes, so it must stop reading the change log as soon as it is clear
// that a snapshot will be sent instead.
func TestDeltaStopsReadingWhenTooLarge(t *testing.T) {
	inner, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(t.TempDir(), "store.db")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = inner.Close() }()

	var positions []store.Position
	for i := range 11 {
		p, err := inner.Update(t.Context(), store.Info{}, func(w store.WriteTx) error {
			for j := range 300 {
				if err := w.Put("services", fmt.Sprint(i, "-", j), []byte(`{}`), nil); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		positions = append(positions, p)
	}

	st := &countingStore{Store: inner}
	source, err := snapshot.New(snapshot.Options{Store: st, Encoder: &frameRecorder{}, Kinds: []string{"services"}})
	if err != nil {
		t.Fatal(err)
	}

	step, err := source.Step(snapshot.StepRequest{Verified: true, From: positions[0], To: positions[10]})
	if err != nil || step.Plan != snapshot.FullSnapshot {
		t.Fatalf("got %+v, %v", step, err)
	}
	// With the fourth change set, the delta exceeds 30% of the 3,300 entities.
	if st.sets != 4 {
		t.Errorf("%d change sets were read", st.sets)
	}
}
