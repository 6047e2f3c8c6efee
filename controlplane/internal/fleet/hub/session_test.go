package hub_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/release"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// After Close, Next returns ErrClosed instead of a goodbye without a reason.
func TestNoGoodbyeAfterClose(t *testing.T) {
	f := newFleet(t, 1, time.Now)
	s := f.sessions[0]
	s.Close(nil)
	if d, err := s.Next(t.Context(), nil); !errors.Is(err, hub.ErrClosed) {
		t.Errorf("got %+v and %v, want %v", d, err, hub.ErrClosed)
	}
}

// Repeated divergence reports are not logged each time.
func TestDivergingNodeDoesNotFillTheLog(t *testing.T) {
	var lines bytes.Buffer
	f := newFleetWith(t, 1, hub.Options{Logger: hclog.New(&hclog.LoggerOptions{Output: &lines, Level: hclog.Warn})})
	s := f.sessions[0]
	for range 1000 {
		s.Diverged(s.Head(), s.Head())
	}
	if n := bytes.Count(lines.Bytes(), []byte("\n")); n != 1 {
		t.Errorf("%d lines:\n%.500s", n, lines.Bytes())
	}
}

// A restarted node does not inherit the draining flag of its previous process. A process that only
// reconnects keeps the flag, since it reports it infrequently.
func TestNewProcessDoesNotDrain(t *testing.T) {
	f := newFleet(t, 0, nil)
	for _, c := range []struct {
		boot   string
		drains bool
	}{{"first", false}, {"first", true}, {"second", false}} {
		s, err := f.hub.Connect(hub.Hello{NodeID: "n", BootID: c.boot})
		if err != nil {
			t.Fatal(err)
		}
		if got := f.hub.Nodes()[0].JSON()["draining"]; got != c.drains {
			t.Errorf("the %s process: draining is %v, want %v", c.boot, got, c.drains)
		}
		s.Beat([]byte(`{"draining":true}`))
		s.Close(nil)
	}
}

// A node that is ahead of the store is logged only once, however many changes follow. Writes wait for
// it again once the store has caught up.
func TestNodeAheadOfStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines bytes.Buffer
		f := newFleetWith(t, 1, hub.Options{Logger: hclog.New(&hclog.LoggerOptions{Output: &lines, Level: hclog.Warn})})
		ahead := f.sessions[0].Head()
		ahead.Revision += 5
		f.sessions[0].Close(nil)
		s, err := f.hub.Connect(hub.Hello{NodeID: f.sessions[0].NodeID(), BootID: "b", Position: ahead})
		if err != nil {
			t.Fatal(err)
		}
		f.sessions[0] = s
		var p store.Position
		for i := range 5 {
			if _, err := s.Greet(); err != nil {
				t.Fatal(err)
			}
			p = f.put(fmt.Sprint(i))
		}
		if n := bytes.Count(lines.Bytes(), []byte("\n")); n != 1 {
			t.Errorf("%d lines:\n%.900s", n, lines.Bytes())
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if _, err := f.hub.Wait(ctx, p, mustParseWaitSpec(t, "all")); !errors.Is(err, nodelist.ErrNotApplied) || ctx.Err() == nil {
			t.Errorf("got %v before the time was over", err)
		}
	})
}

// A write does not wait for a forked node. A release does, even before the node's session has noticed it.
func TestWaitForForkedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 0, nil)
		fork := f.put("one")
		fork.Revision++
		s := join(t, f.hub, hub.Hello{Position: fork, Ahead: true})
		if _, err := s.Greet(); err != nil {
			t.Fatal(err)
		}

		waitsFor := func(p store.Position) bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := f.hub.Wait(ctx, p, mustParseWaitSpec(t, "all")); !errors.Is(err, nodelist.ErrNotApplied) {
				t.Fatalf("Wait() = %v, want ErrNotApplied", err)
			}
			return ctx.Err() != nil
		}

		f.put("two")
		if waitsFor(f.put("three")) {
			t.Error("a write waited for the held node")
		}

		r, err := release.Run(t.Context(), f.store, f.hub.Statuses(), release.Request{})
		if err != nil || len(r.Released) != 1 {
			t.Fatalf("Release() = %+v, %v; want one released node", r, err)
		}
		if !waitsFor(r.Position) {
			t.Error("the release did not wait for the node")
		}
	})
}

// A node reports its persisted position with the next heartbeat, and may serve a later position by
// then. The hub must still record the persisted one.
func TestPersistedLagsBehindApplied(t *testing.T) {
	f := newFleet(t, 1, nil)
	s := f.sessions[0]
	persisted := func() any { return f.hub.Nodes()[0].JSON()["persisted"] }
	first := f.put("one")
	f.nextStep(0)
	s.Applied(first, 0, nil, nil)
	second := f.put("two")
	f.nextStep(0)
	s.Applied(second, 0, nil, nil)
	s.Persisted(first)
	if diff := cmp.Diff(nodelist.PositionJSON(first), persisted()); diff != "" {
		t.Errorf("of what it served before: %s", diff)
	}
	later, other := second, first
	later.Revision++
	other.Lineage = "other"
	s.Persisted(later)
	s.Persisted(other)
	if diff := cmp.Diff(nodelist.PositionJSON(first), persisted()); diff != "" {
		t.Errorf("of what it never served: %s", diff)
	}
}

func TestCrashIsRecorded(t *testing.T) {
	for _, test := range []struct {
		name          string
		leave         func(*hub.Session)
		nextBoot      string
		lost, crashed bool
	}{
		{"crash", func(s *hub.Session) { s.Close(context.Canceled) }, "second", true, true},
		{"broken connection", func(s *hub.Session) { s.Close(context.Canceled) }, "first", true, false},
		{"clean restart", func(s *hub.Session) { s.Close(io.EOF) }, "second", false, false},
		{"killed while draining", func(s *hub.Session) { s.Beat([]byte(`{"draining":true}`)); s.Close(context.Canceled) }, "second", false, false},
	} {
		f := newFleet(t, 0, nil)
		f.put("one")
		s, err := f.hub.Connect(hub.Hello{NodeID: "n", BootID: "first"})
		if err != nil {
			t.Fatal(err)
		}

		test.leave(s)
		if got := f.hub.Statuses()[0].LostAt; (got != 0) != test.lost {
			t.Errorf("%s: lost at revision %d", test.name, got)
		}

		if _, err := f.hub.Connect(hub.Hello{NodeID: "n", BootID: test.nextBoot}); err != nil {
			t.Fatal(err)
		}
		if got := f.hub.Statuses()[0]; got.LostAt != 0 || (got.CrashedAt != 0) != test.crashed {
			t.Errorf("%s: after its return, lost at revision %d and crashed at %d", test.name, got.LostAt, got.CrashedAt)
		}
	}
}
