package ledger

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

func positionAt(revision uint64) store.Position {
	return store.Position{Lineage: "l", Revision: revision}
}

func TestLedger(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	var l Ledger
	a, b, c := l.AllocNumber(), l.AllocNumber(), l.AllocNumber()
	l.AddRevisions(positionAt(4), positionAt(5), now, []uint32{a, b, c})
	l.RecordApplied(a, positionAt(4), positionAt(5), nil, now.Add(3*time.Millisecond))
	e := l.entry(5)
	if e.pending != 2 || e.get(a) != resultAppliedBase+3 || e.get(b) != resultPending || e.propagation != 0 {
		t.Errorf("after one of three: %+v", e)
	}
	// Two more revisions arrive before the next node acknowledges; its acknowledgment covers all three.
	l.AddRevisions(positionAt(5), positionAt(7), now.Add(time.Second), []uint32{a, b, c})
	l.RecordApplied(b, positionAt(4), positionAt(7), nil, now.Add(2*time.Second))
	l.RecordRejected(c, positionAt(4), positionAt(7), []heldback.Refusal{{Kind: "plugins", ID: "p", Field: "config.minute", Message: "no"}}, now.Add(3*time.Second))
	for _, revision := range []uint64{5, 6, 7} {
		e := l.entry(revision)
		if e.get(b) < resultAppliedBase || e.get(c) != resultRejected || len(e.rejections) != 1 || e.rejections[0].errors[0].Message != "no" {
			t.Errorf("revision %d: %+v", revision, e)
		}
	}
	if e := l.entry(7); e.pending != 1 || e.applied != 1 || e.rejected != 1 || e.get(b) != resultAppliedBase+1000 {
		t.Errorf("revision 7: %+v", e)
	}
	// A node's rejection of a revision stays recorded after it applies a later one.
	l.AddRevisions(positionAt(7), positionAt(8), now.Add(4*time.Second), []uint32{a, b, c})
	l.RecordApplied(c, positionAt(4), positionAt(8), nil, now.Add(5*time.Second))
	if l.entry(7).get(c) != resultRejected || l.entry(8).get(c) != resultAppliedBase+1000 {
		t.Errorf("after the next revision: %d and %d", l.entry(7).get(c), l.entry(8).get(c))
	}
	// A disconnected node is not waited for; the others complete the revision.
	l.RecordDisconnect(b)
	l.RecordApplied(a, positionAt(5), positionAt(8), nil, now.Add(6*time.Second))
	if e := l.entry(8); e.pending != 0 || e.propagation != 2*time.Second || e.get(b) != resultNone {
		t.Errorf("revision 8: %+v", e)
	}
	if l.nodeLatency.sum == 0 || l.refused != 1 || l.fleetLatency.buckets[10] == 0 {
		t.Errorf("figures %+v %+v %d", l.nodeLatency, l.fleetLatency, l.refused)
	}
	// A node number that is reused carries no results from its previous owner.
	l.RemoveNode(c)
	if d := l.AllocNumber(); d != c || l.entry(8).get(d) != resultNone || len(l.entry(7).rejections[0].nodes) != 0 {
		t.Errorf("number %d has a past", d)
	}
	if l.entry(4) != nil || l.entry(9) != nil || l.entry(0) != nil {
		t.Error("there are entries of revisions that were not noted")
	}
	// A new generation resets the ledger.
	next := store.Position{Lineage: "l", Generation: 1, Revision: 8}
	l.AddRevisions(positionAt(8), next, now, []uint32{a})
	if len(l.entries) != 1 || l.entry(8).position != next {
		t.Errorf("%d entries after a restore", len(l.entries))
	}
}

// The ledger is bounded in revisions, also after a large jump, and in rejection reasons.
func TestLedgerIsBounded(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	var l Ledger
	a := l.AllocNumber()
	for i := range uint64(3 * ledgerSize) {
		l.AddRevisions(positionAt(i), positionAt(i+1), now, []uint32{a})
	}
	if len(l.entries) != ledgerSize || l.entries[0].position.Revision != 2*ledgerSize+1 {
		t.Errorf("%d entries from revision %d", len(l.entries), l.entries[0].position.Revision)
	}
	l.AddRevisions(positionAt(3*ledgerSize), positionAt(1<<40), now, []uint32{a})
	if len(l.entries) != ledgerSize || l.entry(1<<40) == nil {
		t.Errorf("%d entries after a jump", len(l.entries))
	}
	for i := range uint32(1000) {
		l.RecordRejected(i, positionAt(1<<40-1), positionAt(1<<40), []heldback.Refusal{{Message: fmt.Sprint(i % 100)}}, now)
	}
	if n := len(l.entry(1 << 40).rejections); n != maxLedgerReasons {
		t.Errorf("%d reasons", n)
	}
	list := func(after, upTo uint64) (out []uint64) {
		for _, e := range l.entriesBetween(after, upTo) {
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
func TestLedgerAlwaysSettles(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	elsewhere := store.Position{Lineage: "other", Revision: 1_000_000}
	for name, last := range map[string]func(l *Ledger, n uint32){
		"goes":                  func(l *Ledger, n uint32) { l.RecordDisconnect(n) },
		"is taken off the list": func(l *Ledger, n uint32) { l.RemoveNode(n) },
		"refuses": func(l *Ledger, n uint32) {
			l.RecordRejected(n, positionAt(4), positionAt(6), nil, now.Add(time.Minute))
		},
		"refuses, from another past": func(l *Ledger, n uint32) {
			l.RecordRejected(n, elsewhere, positionAt(6), nil, now.Add(time.Minute))
		},
		"applies it, from another past": func(l *Ledger, n uint32) {
			l.RecordApplied(n, elsewhere, positionAt(6), nil, now.Add(2*time.Second))
		},
		"applies it as its first": func(l *Ledger, n uint32) {
			l.RecordApplied(n, store.Position{}, positionAt(6), nil, now.Add(2*time.Second))
		},
	} {
		t.Run(name, func(t *testing.T) {
			var l Ledger
			a, b := l.AllocNumber(), l.AllocNumber()
			l.AddRevisions(positionAt(4), positionAt(5), now, []uint32{a, b})
			l.AddRevisions(positionAt(5), positionAt(6), now, []uint32{a, b})
			l.RecordApplied(a, positionAt(4), positionAt(6), nil, now.Add(2*time.Second))
			last(&l, b)
			for _, e := range l.entries {
				if e.pending != 0 || e.propagation != 2*time.Second {
					t.Errorf("revision %d waits for %d, and took %v", e.position.Revision, e.pending, e.propagation)
				}
			}
		})
	}
}

// A newly connected node that rejects its first update has not rejected earlier revisions.
func TestLedgerRejectionSkipsEarlierRevisions(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	var l Ledger
	l.AddRevisions(positionAt(4), positionAt(6), now, nil)
	n := l.AllocNumber()
	l.RecordRejected(n, store.Position{}, positionAt(6), nil, now)
	if l.entry(5).get(n) != resultNone || l.entry(6).get(n) != resultRejected {
		t.Errorf("revisions 5 and 6: %d and %d", l.entry(5).get(n), l.entry(6).get(n))
	}
}
