package snapshot_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
)

// reading is a store that counts the change sets that are read.
type reading struct {
	store.Store
	sets int
}

func (r *reading) ViewCached(fn func(store.Tx) error) error {
	return r.Store.ViewCached(func(tx store.Tx) error { return fn(readingTx{tx, r}) })
}

type readingTx struct {
	store.Tx
	r *reading
}

func (t readingTx) ChangeSets(after uint64, fn func(*store.ChangeSet) bool) error {
	return t.Tx.ChangeSets(after, func(c *store.ChangeSet) bool {
		t.r.sets++
		return fn(c)
	})
}

// TestLongPastIsNotReadInVain: the others wait for their deltas while one is made, and a node
// that was away for long is sent a snapshot.
func TestLongPastIsNotReadInVain(t *testing.T) {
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
	st := &reading{Store: inner}
	source, err := snapshot.New(snapshot.Options{Store: st, Encoder: &frames{}, Kinds: []string{"services"}})
	if err != nil {
		t.Fatal(err)
	}
	step, err := source.Step(snapshot.Need{From: positions[0], To: positions[10]})
	if err != nil || step.Plan != snapshot.Whole {
		t.Fatalf("got %+v, %v", step, err)
	}
	// Three tenths of 3,300 entities are reached with the fourth.
	if st.sets != 4 {
		t.Errorf("%d change sets were read", st.sets)
	}
}
