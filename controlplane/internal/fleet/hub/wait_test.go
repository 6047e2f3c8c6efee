package hub_test

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func mustParseWaitSpec(t *testing.T, text string) nodelist.WaitSpec {
	t.Helper()
	s, err := nodelist.ParseWaitSpec(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Checks which nodes a write waits for, and that it does not wait when the spec cannot be met. The
// first of the two nodes has applied the write.
func TestWaitCountsNodes(t *testing.T) {
	type state struct {
		*fleet
		clock *atomic.Int64
		ids   []string
	}

	for _, c := range []struct {
		name, spec string
		// before changes the state of the second node before the wait.
		before func(s state)
		want   nodelist.WaitResult // nodes are identified by index
		err    error
	}{
		{name: "one serves it", spec: "1", want: nodelist.WaitResult{Applied: 1, Total: 2, Missing: []string{"1"}}},
		{
			name:   "revoked",
			spec:   "all",
			before: func(s state) { s.hub.Evict(s.ids[1], "revoked", time.Minute) },
			want:   nodelist.WaitResult{Applied: 1, Total: 1},
		},
		{name: "revoked and gone", spec: "all", before: func(s state) {
			s.hub.Evict(s.ids[1], "revoked", time.Minute)
			s.sessions[1].Close(nil)
		}, want: nodelist.WaitResult{Applied: 1, Total: 1}},
		{name: "gone a moment ago", spec: "1", before: func(s state) {
			s.clock.Add(60)
			s.sessions[1].Close(nil)
			s.clock.Add(1)
		}, want: nodelist.WaitResult{Applied: 1, Total: 2, Missing: []string{"1"}}},
		{name: "gone for longer", spec: "all", before: func(s state) {
			s.clock.Add(60)
			s.sessions[1].Close(nil)
			s.clock.Add(3)
		}, want: nodelist.WaitResult{Applied: 1, Total: 1}},
		{name: "gone for as long as it was there", spec: "all", before: func(s state) {
			s.clock.Add(1)
			s.sessions[1].Close(nil)
			s.clock.Add(1)
		}, want: nodelist.WaitResult{Applied: 1, Total: 1}},
		{name: "stopped", spec: "all", before: func(s state) {
			s.clock.Add(60)
			s.sessions[1].Close(io.EOF)
		}, want: nodelist.WaitResult{Applied: 1, Total: 1}},
		{name: "none", spec: "quorum", before: func(s state) {
			s.sessions[0].Close(nil)
			s.sessions[1].Close(nil)
			s.clock.Add(1)
		}},
		{name: "held", spec: "all", before: func(s state) {
			s.sessions[1].Close(nil)
			ahead, err := s.store.Position()
			if err != nil {
				t.Fatal(err)
			}

			ahead.Revision += 5
			session, err := s.hub.Connect(hub.Hello{NodeID: s.ids[1], BootID: "again", Position: ahead})
			if err != nil {
				t.Fatal(err)
			}
			s.sessions[1] = session
			if _, err := session.Greet(); err != nil {
				t.Fatal(err)
			}
		}, want: nodelist.WaitResult{Applied: 1, Total: 2, Missing: []string{"1"}}, err: nodelist.ErrNotApplied},
		{
			name:   "the control plane stops",
			spec:   "all",
			before: func(s state) { s.hub.StopWaiting() },
			want:   nodelist.WaitResult{Applied: 1, Total: 2, Missing: []string{"1"}},
			err:    nodelist.ErrNotApplied,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := state{clock: &atomic.Int64{}}
			s.fleet = newFleet(t, 2, func() time.Time { return time.Unix(1_800_000_000+s.clock.Load(), 0) })
			p := s.put("one")
			s.nextStep(0)
			s.sessions[0].Applied(p, 0, nil, nil)

			for _, session := range s.sessions {
				s.ids = append(s.ids, session.NodeID())
			}
			if c.before != nil {
				c.before(s)
			}

			ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
			defer cancel()
			got, err := s.hub.Wait(ctx, p, mustParseWaitSpec(t, c.spec))
			for i, id := range got.Missing {
				if id == s.ids[1] {
					got.Missing[i] = "1"
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" || !errors.Is(err, c.err) || ctx.Err() != nil {
				t.Errorf("got %v, and after the time that it had: %v; %s", err, ctx.Err(), diff)
			}
		})
	}
}

// After one node rejects a write, Wait still waits for the others to apply it.
func TestWaitContinuesAfterRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, nil)
		p := f.put("one")
		for i := range f.sessions {
			f.nextStep(i)
		}
		f.sessions[0].Rejected(p, store.Position{}, nil)
		began := time.Now()
		go func() {
			for _, s := range f.sessions[1:] {
				time.Sleep(time.Second)
				s.Applied(p, 0, nil, nil)
			}
		}()
		r, err := f.hub.Wait(t.Context(), p, mustParseWaitSpec(t, "all"))
		if !errors.Is(err, nodelist.ErrNotApplied) || r.Applied != 2 || r.Total != 3 || len(r.Refused) != 1 || time.Since(began) != 2*time.Second {
			t.Errorf("after %v: %+v, %v", time.Since(began), r, err)
		}
	})
}

// Wait counts a node that is reconnecting, because it may still be serving its old configuration.
func TestWaitIncludesReconnectingNode(t *testing.T) {
	var clock atomic.Int64
	f := newFleet(t, 1, func() time.Time { return time.Unix(1_800_000_000+clock.Load(), 0) })
	clock.Add(60)
	before, err := f.store.Position()
	if err != nil {
		t.Fatal(err)
	}
	id, p := f.sessions[0].NodeID(), f.put("one")
	f.sessions[0].Close(nil)

	type outcome struct {
		nodelist.WaitResult
		err error
	}
	done := make(chan outcome, 1)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	go func() {
		r, err := f.hub.Wait(ctx, p, mustParseWaitSpec(t, "all"))
		done <- outcome{r, err}
	}()

	if f.sessions[0], err = f.hub.Connect(hub.Hello{NodeID: id, BootID: uuid.New().String(), Position: before}); err != nil {
		t.Fatal(err)
	}
	f.nextStep(0)
	f.sessions[0].Applied(p, 0, nil, nil)

	if got := <-done; got.err != nil || got.Applied != 1 || got.Total != 1 {
		t.Errorf("got %+v", got)
	}
}

// Acknowledgments of an evicted node are ignored, even if they arrive before its connection closes.
func TestAcksOfEvictedNodesAreIgnored(t *testing.T) {
	f := newFleet(t, 2, nil)
	s := f.sessions[0]
	p := f.put("one")
	f.nextStep(0)
	f.hub.Evict(s.NodeID(), "revoked", 0)
	s.Applied(p, 0, nil, nil)
	s.Rejected(p, store.Position{}, nil)
	s.Diverged(p, store.Position{})
	for _, row := range f.hub.Nodes() {
		if row.ID == s.NodeID() && (row.Position.Revision != p.Revision-1 || row.RefusedAt != nil) {
			t.Errorf("the node is listed as %v", row)
		}
	}
}
