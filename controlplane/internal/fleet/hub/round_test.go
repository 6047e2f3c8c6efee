package hub_test

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// countingEncoder is an encoder that counts frames.
type countingEncoder struct{ frames atomic.Int64 }

func (c *countingEncoder) Frame(*snapshot.Frame, snapshot.Form) ([]byte, error) {
	c.frames.Add(1)
	return []byte("frame"), nil
}

func (c *countingEncoder) List([]store.Change, snapshot.Form) (snapshot.Part, error) {
	return snapshot.Part{}, nil
}

func (c *countingEncoder) Chunk(*snapshot.Chunk, snapshot.Form) ([]byte, error) {
	return []byte("chunk"), nil
}

func (c *countingEncoder) Manifest(*snapshot.Manifest) ([]byte, error) {
	return []byte("manifest"), nil
}

// fleet is a hub with connected nodes that are up to date.
type fleet struct {
	t        *testing.T
	store    *bolt.Store
	hub      *plane
	encoder  *countingEncoder
	sessions []*hub.Session
}

func newFleet(t *testing.T, n int, now func() time.Time) *fleet {
	t.Helper()
	return newFleetWith(t, n, hub.Options{Now: now})
}

func newFleetWith(t *testing.T, n int, o hub.Options) *fleet {
	t.Helper()
	st, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(t.TempDir(), "db")})
	if err != nil {
		t.Fatal(err)
	}

	f := &fleet{t: t, store: st, encoder: &countingEncoder{}}
	f.put("first")
	source, err := snapshot.New(snapshot.Options{Store: st, Encoder: f.encoder, Kinds: []string{"services"}})
	if err != nil {
		t.Fatal(err)
	}

	o.Store, o.Source = st, source
	h := newPlane(t, o)
	f.hub = h
	stop := h.start(t)
	t.Cleanup(func() {
		for _, s := range f.sessions {
			s.Close(nil)
		}
		stop()
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})

	head, err := st.Position()
	if err != nil {
		t.Fatal(err)
	}
	for range n {
		s, err := h.Connect(hub.Hello{NodeID: uuid.New().String(), BootID: uuid.New().String(), Position: head})
		if err != nil {
			t.Fatal(err)
		}
		f.sessions = append(f.sessions, s)
	}
	return f
}

func (f *fleet) put(id string) store.Position {
	f.t.Helper()
	p, err := f.store.Update(f.t.Context(), store.Info{}, func(tx store.WriteTx) error { return tx.Put("services", id, []byte(`{}`), nil) })
	if err != nil {
		f.t.Fatal(err)
	}
	return p
}

// nextStep returns the next update for node i.
func (f *fleet) nextStep(i int) *snapshot.Step {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), testkit.Timeout)
	defer cancel()
	d, err := f.sessions[i].Next(ctx, nil)
	if err != nil || d.Step == nil {
		f.t.Fatalf("node %d is sent %+v, %v", i, d, err)
	}
	return d.Step
}

// A change is sent at once if no distribution round is running. Changes made during a round are sent
// together in the next one.
func TestChangesAreBatchedInRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// With a frozen clock, rounds never time out.
		began := time.Now()
		f := newFleet(t, 20, func() time.Time { return began })

		// The last node does not pick up its update, which keeps the round open.
		one := f.put("one")
		for i := range 19 {
			if step := f.nextStep(i); step.To != one {
				t.Fatalf("node %d is sent revision %d, want %d", i, step.To.Revision, one.Revision)
			}
			f.sessions[i].Applied(one, 0, nil, nil)
		}

		var last store.Position
		for i := range 10 {
			last = f.put(fmt.Sprint("more", i))
		}
		if step := f.nextStep(19); step.To != one {
			t.Errorf("the last node of the round is sent revision %d, want %d", step.To.Revision, one.Revision)
		}
		f.sessions[19].Applied(one, 0, nil, nil)

		var all sync.WaitGroup
		for _, session := range f.sessions {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
				defer cancel()
				for at := one; at != last; {
					d, err := session.Next(ctx, nil)
					if err != nil || d.Step == nil {
						t.Errorf("after revision %d a node is sent %+v, %v", at.Revision, d, err)
						return
					}
					at = d.Step.To
					session.Applied(at, 0, nil, nil)
				}
			})
		}
		all.Wait()

		// The hub may be notified of the last of the ten changes during the second round.
		if n := f.encoder.frames.Load(); n > 4 {
			t.Errorf("%d frames were encoded for eleven changes to twenty nodes", n)
		}
	})
}

// A node that does not pick up its update delays the others only briefly.
func TestSlowNodeDoesNotBlockRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, nil)
		one := f.put("one")
		f.nextStep(0)
		f.sessions[0].Applied(one, 0, nil, nil)
		two := f.put("two")
		began := time.Now()
		if step := f.nextStep(0); step.To != two {
			t.Errorf("revision %d", step.To.Revision)
		}
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("after %v", took)
		}
		// The slow node gets all changes in one update.
		if step := f.nextStep(1); step.To != two {
			t.Errorf("revision %d", step.To.Revision)
		}
	})
}
