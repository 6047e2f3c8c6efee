package hub_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
)

// busyStore is a store whose Update blocks, as if another writer held the lock.
type busyStore struct {
	store.Store
	free      chan struct{}
	positions chan store.Position
}

func (b *busyStore) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	<-b.free
	return b.Store.Update(ctx, info, fn)
}

func (b *busyStore) Notify() (<-chan store.Position, func()) { return b.positions, func() {} }

// put commits an entity without notifying the hub.
func (b *busyStore) put(t *testing.T, id string) store.Position {
	t.Helper()
	p, err := b.Store.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error { return tx.Put("services", id, []byte(`{}`), nil) })
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// withSynctestHub runs a test in a synctest bubble, with a hub that learns of commits only when the
// test notifies it.
func withSynctestHub(t *testing.T, test func(t *testing.T, h *plane, st *busyStore)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		inner, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(t.TempDir(), "db")})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = inner.Close() }()
		st := &busyStore{inner, make(chan struct{}), make(chan store.Position, 1)}
		h, stop := startHub(t, st)
		test(t, h, st)
		close(st.free)
		stop()
	})
}

// startHub runs a hub until stop is called.
func startHub(t *testing.T, st store.Store) (h *plane, stop func()) {
	t.Helper()
	return startHubWithOffset(t, st, 0)
}

// startHubWithOffset starts a hub whose clock is ahead by the given duration.
func startHubWithOffset(t *testing.T, st store.Store, ahead time.Duration) (h *plane, stop func()) {
	t.Helper()
	source, err := snapshot.New(snapshot.Options{Store: st, Encoder: &countingEncoder{}, Kinds: []string{"services"}})
	if err != nil {
		t.Fatal(err)
	}
	h = newPlane(t, hub.Options{Store: st, Source: source, Now: func() time.Time { return time.Now().Add(ahead) }})
	return h, h.start(t)
}

// plane is a hub with its node list.
type plane struct {
	*hub.Hub
	*nodelist.List
}

func newPlane(t *testing.T, o hub.Options) *plane {
	t.Helper()
	var err error
	if o.Nodes, err = nodelist.New(nodelist.Options{Store: o.Store, Now: o.Now, Logger: o.Logger}); err != nil {
		t.Fatal(err)
	}
	h, err := hub.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return &plane{h, o.Nodes}
}

// start runs both until stop is called.
func (p *plane) start(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 2)
	go func() { done <- p.Hub.Run(ctx) }()
	go func() { done <- p.List.Run(ctx) }()
	return func() {
		cancel()
		if err := errors.Join(<-done, <-done); err != nil {
			t.Error(err)
		}
	}
}

func join(t *testing.T, h *plane, hello hub.Hello) *hub.Session {
	t.Helper()
	hello.NodeID, hello.BootID = uuid.New().String(), "b"
	s, err := h.Connect(hello)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Saving the node list, which waits for a large import, does not block streaming.
func TestStreamContinuesWhileStoreIsBusy(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
		s := join(t, h, hub.Hello{})
		time.Sleep(time.Minute) // fake time; the hub tries to save the node list meanwhile
		p := st.put(t, "one")
		st.positions <- p
		synctest.Wait()
		if got := s.Head(); got != p {
			t.Errorf("the stream is at revision %d, the store at %d", got.Revision, p.Revision)
		}
	})
}

// A connecting node may receive a revision before the hub is notified of it. The node must not count as
// pending for that revision.
func TestNodeAheadOfNotificationIsNotPending(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
		first := st.put(t, "one")
		st.positions <- first
		synctest.Wait()
		slow := join(t, h, hub.Hello{Position: first})
		second := st.put(t, "two")
		fast := join(t, h, hub.Hello{})
		for _, s := range []*hub.Session{fast, slow} {
			d, err := s.Next(t.Context(), nil)
			if err != nil || d.Snapshot == nil && d.Step == nil {
				t.Fatalf("a node is sent %+v, %v", d, err)
			}
			if s == fast {
				s.Applied(second, 0, nil, nil)
				st.positions <- second
				synctest.Wait()
			} else {
				s.Applied(second, 0, nil, nil)
			}
		}
		if r := h.Revision(second.Revision); len(r.Applied) != 2 || r.PropagationTime == 0 {
			t.Errorf("the revision: %+v", r)
		}
	})
}

// A rejection is still shown after a control plane restart, because the node reports it when it
// connects.
func TestRejectionSurvivesControlPlaneRestart(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
		first := st.put(t, "one")
		second := st.put(t, "two")
		st.positions <- second
		synctest.Wait()
		why := []heldback.Refusal{{Kind: "services", ID: "two", Field: "host", Message: "no"}}
		s := join(t, h, hub.Hello{Position: first, Refused: second, Refusals: why})
		if _, err := s.Greet(); err != nil {
			t.Fatal(err)
		}
		r := h.Revision(second.Revision)
		if len(r.Refused) != 1 || r.Refused[0].ID != s.NodeID() || !slices.Equal(r.Refused[0].Errors, why) || len(r.Missing) != 0 {
			t.Errorf("the revision: %+v", r)
		}
		if c := h.RevisionCounts([]uint64{first.Revision, second.Revision}); c[0].Applied != 1 || c[1].Refused != 1 || c[1].Missing != 0 {
			t.Errorf("counted: %+v", c)
		}
	})
}

// The result of a Wait that times out includes all acknowledgments up to the deadline.
func TestWaitTimeoutReturnsCurrentCounts(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
		first := st.put(t, "one")
		st.positions <- first
		synctest.Wait()
		sessions := []*hub.Session{join(t, h, hub.Hello{Position: first}), join(t, h, hub.Hello{Position: first}), join(t, h, hub.Hello{Position: first})}

		second := st.put(t, "two")
		st.positions <- second
		results := make(chan nodelist.WaitResult, 2)
		for _, end := range []time.Duration{time.Minute, time.Hour} {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), end)
				defer cancel()
				r, _ := h.Wait(ctx, second, mustParseWaitSpec(t, "all"))
				results <- r
			}()
		}
		synctest.Wait()

		if _, err := sessions[0].Next(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		sessions[0].Applied(second, 0, nil, nil)
		if r := <-results; r.Applied != 1 || r.Total != 3 {
			t.Errorf("after a minute: %+v", r)
		}

		// Evicted nodes are not waited for, whether or not they are still connected.
		sessions[1].Close(nil)
		synctest.Wait()
		h.Evict(sessions[1].NodeID(), "revoked", 0)
		h.Evict(sessions[2].NodeID(), "revoked", 0)
		if r := <-results; r.Applied != 1 || r.Total != 1 {
			t.Errorf("after the others were revoked: %+v", r)
		}
	})
}

// Writes do not wait for a node that keeps restarting with a new ID and exits before applying anything.
func TestCrashLoopsAreNotWaitedFor(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
		first := st.put(t, "one")
		st.positions <- first
		synctest.Wait()
		good := join(t, h, hub.Hello{Position: first})

		ctx, stop := context.WithCancel(t.Context())
		var loops sync.WaitGroup
		loops.Go(func() {
			for ctx.Err() == nil {
				s := join(t, h, hub.Hello{})
				time.Sleep(time.Second)
				s.Close(nil)
				time.Sleep(2 * time.Second)
			}
		})
		time.Sleep(10 * time.Second)

		second := st.put(t, "two")
		st.positions <- second
		synctest.Wait()
		if _, err := good.Next(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		good.Applied(second, 0, nil, nil)

		at := time.Now()
		if r, err := h.Wait(t.Context(), second, mustParseWaitSpec(t, "all")); err != nil || r.Applied != 1 || time.Since(at) > 3*time.Second {
			t.Errorf("after %v: %+v, %v", time.Since(at), r, err)
		}
		stop()
		loops.Wait()

		// A longer-lived node is waited for until its grace period expires.
		third := st.put(t, "three")
		good.Close(nil)
		at = time.Now()
		if r, err := h.Wait(t.Context(), third, mustParseWaitSpec(t, "all")); err != nil || r.Total != 0 || time.Since(at) != 3*time.Second {
			t.Errorf("after %v: %+v, %v", time.Since(at), r, err)
		}
	})
}

// After a control plane restart, writes wait for previously connected nodes, which keep serving and
// will reconnect, until ReconnectWindow has passed.
func TestWaitIncludesNodesFromBeforeRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(t.TempDir(), "db")})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = st.Close() }()

		h, stop := startHub(t, st)
		back, gone := join(t, h, hub.Hello{}), join(t, h, hub.Hello{})
		left := join(t, h, hub.Hello{})
		left.Close(nil)
		h.Stop()
		back.Close(nil)
		gone.Close(nil)
		stop()

		time.Sleep(time.Minute)
		h, stop = startHub(t, st)
		defer stop()
		p, err := st.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error { return tx.Put("services", "one", []byte(`{}`), nil) })
		if err != nil {
			t.Fatal(err)
		}
		all, err := nodelist.ParseWaitSpec("all")
		if err != nil {
			t.Fatal(err)
		}

		at := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if r, err := h.Wait(ctx, p, all); !errors.Is(err, nodelist.ErrNotApplied) || r.Total != 2 || len(r.Missing) != 2 {
			t.Errorf("nobody is back: %+v, %v", r, err)
		}

		s, err := h.Connect(hub.Hello{NodeID: back.NodeID(), BootID: "b", Position: p})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close(nil)
		if _, err := s.Greet(); err != nil {
			t.Fatal(err)
		}
		if r, err := h.Wait(t.Context(), p, all); err != nil || r.Applied != 1 || r.Total != 1 {
			t.Errorf("one is back, the other one does not come: %+v, %v", r, err)
		}
		if took := time.Since(at); took < 10*time.Second || took > 30*time.Second {
			t.Errorf("the other one was waited for for %v", took)
		}
	})
}

// A LastSeen in the future does not extend the time that a node is waited for.
func TestClockSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(t.TempDir(), "db")})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = st.Close() }()
		h, stop := startHubWithOffset(t, st, 365*24*time.Hour)
		gone := join(t, h, hub.Hello{})
		time.Sleep(time.Minute)
		gone.Close(errors.New("the machine is lost"))
		time.Sleep(time.Minute)
		stop()

		h, stop = startHub(t, st)
		defer stop()
		time.Sleep(time.Minute)
		p, err := st.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error { return tx.Put("services", "one", []byte(`{}`), nil) })
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if r, err := h.Wait(ctx, p, mustParseWaitSpec(t, "all")); err != nil || r.Total != 0 {
			t.Errorf("waited for %+v, %v", r, err)
		}
	})
}

// If a node fails to verify a snapshot, changes committed in the meantime are sent at once.
func TestChangeAfterDivergedSnapshot(t *testing.T) {
	withSynctestHub(t, func(t *testing.T, h *plane, st *busyStore) {
		first := st.put(t, "one")
		st.positions <- first
		synctest.Wait()
		s := join(t, h, hub.Hello{})
		d, err := s.Next(t.Context(), nil)
		if err != nil || d.Snapshot == nil {
			t.Fatalf("a new node is sent %+v, %v", d, err)
		}
		s.Sent(d)
		at := time.Now()
		var work sync.WaitGroup
		work.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if d, err = s.Next(ctx, nil); err != nil || d.Snapshot == nil || time.Since(at) != 0 {
				t.Errorf("after %v the node is sent %+v, %v", time.Since(at), d, err)
			}
		})
		synctest.Wait()
		st.positions <- st.put(t, "two")
		synctest.Wait()
		s.Diverged(first, store.Position{})
		work.Wait()
	})
}
