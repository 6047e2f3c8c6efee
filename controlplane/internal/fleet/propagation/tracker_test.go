package propagation

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

func positionAt(revision uint64) store.Position {
	return store.Position{Lineage: "tr", Revision: revision}
}

func TestTracker(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	var tr Tracker
	a, b, c := tr.AllocNumber(), tr.AllocNumber(), tr.AllocNumber()

	tr.AddRevisions(positionAt(4), positionAt(5), now, []uint32{a, b, c})
	tr.RecordApplied(a, positionAt(4), positionAt(5), nil, now.Add(3*time.Millisecond))
	e := tr.entry(5)
	if e.pending != 2 || e.get(a) != resultAppliedBase+3 || e.get(b) != resultPending || e.propagation != 0 {
		t.Errorf("after one of three: %+v", e)
	}

	// Two more revisions arrive before the next node acknowledges; its acknowledgment covers all three.
	tr.AddRevisions(positionAt(5), positionAt(7), now.Add(time.Second), []uint32{a, b, c})
	tr.RecordApplied(b, positionAt(4), positionAt(7), nil, now.Add(2*time.Second))
	tr.RecordRejected(c, positionAt(4), positionAt(7),
		[]heldback.Refusal{{Kind: "plugins", ID: "p", Field: "config.minute", Message: "no"}}, now.Add(3*time.Second))
	for _, revision := range []uint64{5, 6, 7} {
		e := tr.entry(revision)
		if e.get(b) < resultAppliedBase || e.get(c) != resultRejected || len(e.rejections) != 1 || e.rejections[0].errors[0].Message != "no" {
			t.Errorf("revision %d: %+v", revision, e)
		}
	}
	if e := tr.entry(7); e.pending != 1 || e.applied != 1 || e.rejected != 1 || e.get(b) != resultAppliedBase+1000 {
		t.Errorf("revision 7: %+v", e)
	}

	// A node's rejection of a revision stays recorded after it applies a later one.
	tr.AddRevisions(positionAt(7), positionAt(8), now.Add(4*time.Second), []uint32{a, b, c})
	tr.RecordApplied(c, positionAt(4), positionAt(8), nil, now.Add(5*time.Second))
	if tr.entry(7).get(c) != resultRejected || tr.entry(8).get(c) != resultAppliedBase+1000 {
		t.Errorf("after the next revision: %d and %d", tr.entry(7).get(c), tr.entry(8).get(c))
	}

	// A disconnected node is not waited for; the others complete the revision.
	tr.RecordDisconnect(b)
	tr.RecordApplied(a, positionAt(5), positionAt(8), nil, now.Add(6*time.Second))
	if e := tr.entry(8); e.pending != 0 || e.propagation != 2*time.Second || e.get(b) != resultNone {
		t.Errorf("revision 8: %+v", e)
	}
	if tr.nodeLatency.sum == 0 || tr.refused != 1 || tr.fleetLatency.buckets[10] == 0 {
		t.Errorf("figures %+v %+v %d", tr.nodeLatency, tr.fleetLatency, tr.refused)
	}

	// A node number that is reused carries no results from its previous owner.
	tr.RemoveNode(c)
	if d := tr.AllocNumber(); d != c || tr.entry(8).get(d) != resultNone || len(tr.entry(7).rejections[0].nodes) != 0 {
		t.Errorf("number %d has a past", d)
	}
	if tr.entry(4) != nil || tr.entry(9) != nil || tr.entry(0) != nil {
		t.Error("there are entries of revisions that were not noted")
	}

	// A new generation resets the tracker.
	next := store.Position{Lineage: "tr", Generation: 1, Revision: 8}
	tr.AddRevisions(positionAt(8), next, now, []uint32{a})
	if len(tr.entries) != 1 || tr.entry(8).position != next {
		t.Errorf("%d entries after a restore", len(tr.entries))
	}
}

// The tracker is bounded in revisions, also after a large jump, and in rejection reasons.
func TestTrackerIsBounded(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	var tr Tracker
	a := tr.AllocNumber()

	for i := range uint64(3 * maxRevisions) {
		tr.AddRevisions(positionAt(i), positionAt(i+1), now, []uint32{a})
	}
	if len(tr.entries) != maxRevisions || tr.entries[0].position.Revision != 2*maxRevisions+1 {
		t.Errorf("%d entries from revision %d", len(tr.entries), tr.entries[0].position.Revision)
	}

	tr.AddRevisions(positionAt(3*maxRevisions), positionAt(1<<40), now, []uint32{a})
	if len(tr.entries) != maxRevisions || tr.entry(1<<40) == nil {
		t.Errorf("%d entries after a jump", len(tr.entries))
	}

	for i := range uint32(1000) {
		tr.RecordRejected(i, positionAt(1<<40-1), positionAt(1<<40), []heldback.Refusal{{Message: fmt.Sprint(i % 100)}}, now)
	}
	if n := len(tr.entry(1 << 40).rejections); n != maxReasons {
		t.Errorf("%d reasons", n)
	}

	list := func(after, upTo uint64) (out []uint64) {
		for _, e := range tr.entriesBetween(after, upTo) {
			out = append(out, 1<<40-e.position.Revision)
		}
		return out
	}
	if diff := cmp.Diff([]uint64{1, 0}, list(1<<40-2, 1<<40+5)); diff != "" {
		t.Error(diff)
	}
	if list(5, 10) != nil || list(1<<40, 1<<40-3) != nil {
		t.Error("there is something between what is not there")
	}
}

// A revision's pending count reaches zero whatever happens to the last pending node.
func TestTrackerAlwaysSettles(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	elsewhere := store.Position{Lineage: "other", Revision: 1_000_000}
	for name, last := range map[string]func(tr *Tracker, n uint32){
		"goes":                  func(tr *Tracker, n uint32) { tr.RecordDisconnect(n) },
		"is taken off the list": func(tr *Tracker, n uint32) { tr.RemoveNode(n) },
		"refuses": func(tr *Tracker, n uint32) {
			tr.RecordRejected(n, positionAt(4), positionAt(6), nil, now.Add(time.Minute))
		},
		"refuses, from another past": func(tr *Tracker, n uint32) {
			tr.RecordRejected(n, elsewhere, positionAt(6), nil, now.Add(time.Minute))
		},
		"applies it, from another past": func(tr *Tracker, n uint32) {
			tr.RecordApplied(n, elsewhere, positionAt(6), nil, now.Add(2*time.Second))
		},
		"applies it as its first": func(tr *Tracker, n uint32) {
			tr.RecordApplied(n, store.Position{}, positionAt(6), nil, now.Add(2*time.Second))
		},
	} {
		t.Run(name, func(t *testing.T) {
			var tr Tracker
			a, b := tr.AllocNumber(), tr.AllocNumber()
			tr.AddRevisions(positionAt(4), positionAt(5), now, []uint32{a, b})
			tr.AddRevisions(positionAt(5), positionAt(6), now, []uint32{a, b})
			tr.RecordApplied(a, positionAt(4), positionAt(6), nil, now.Add(2*time.Second))

			last(&tr, b)
			for _, e := range tr.entries {
				if e.pending != 0 || e.propagation != 2*time.Second {
					t.Errorf("revision %d waits for %d, and took %v", e.position.Revision, e.pending, e.propagation)
				}
			}
		})
	}
}

// A newly connected node that rejects its first update has not rejected earlier revisions.
func TestTrackerRejectionSkipsEarlierRevisions(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	var tr Tracker
	tr.AddRevisions(positionAt(4), positionAt(6), now, nil)
	n := tr.AllocNumber()
	tr.RecordRejected(n, store.Position{}, positionAt(6), nil, now)
	if tr.entry(5).get(n) != resultNone || tr.entry(6).get(n) != resultRejected {
		t.Errorf("revisions 5 and 6: %d and %d", tr.entry(5).get(n), tr.entry(6).get(n))
	}
}
