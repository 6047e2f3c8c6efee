// Package propagation records which nodes applied or rejected each recent revision, and how long they took.
package propagation

import (
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

const (
	// maxRevisions is the number of recent revisions for which per-node results are kept.
	maxRevisions = 512
	// maxReasons bounds the distinct rejection reasons kept per revision.
	// maxReasonErrors bounds the errors kept per reason.
	maxReasons      = 64
	maxReasonErrors = 20
)

// A node's result in an entry is one of these constants. If the node applied the revision, the
// result is resultAppliedBase plus the milliseconds that it took.
const (
	resultNone uint32 = iota
	resultPending
	resultRejected
	resultAppliedBase
)

// Tracker records each node's result for recent revisions, in four bytes per revision and node. It is
// not safe for concurrent use.
type Tracker struct {
	entries []*entry // consecutive revisions, ascending
	// free holds the numbers of removed nodes, for reuse.
	free []uint32
	next uint32

	fleetLatency, nodeLatency histogram
	refused                   uint64
}

// entry holds every node's result for one revision.
type entry struct {
	position    store.Position
	announcedAt time.Time
	// nodes holds the results, indexed by node number.
	nodes []uint32
	// pending, applied and rejected count the nodes that were connected when the revision was
	// announced.
	pending, applied, rejected int
	// slowest is the longest time that a node has taken so far to apply the revision.
	// propagation is 0 while any node is pending, and equals slowest after that.
	slowest, propagation time.Duration
	rejections           []*rejection
}

// rejection is a list of errors and the nodes that rejected a revision with it.
type rejection struct {
	at     time.Time
	errors []heldback.Refusal
	nodes  []uint32
}

// AllocNumber returns the number that stands for a new node.
func (t *Tracker) AllocNumber() uint32 {
	if n := len(t.free); n > 0 {
		number := t.free[n-1]
		t.free = t.free[:n-1]
		return number
	}
	t.next++
	return t.next - 1
}

// RemoveNode clears a node's results and frees its number for reuse.
func (t *Tracker) RemoveNode(number uint32) {
	t.RecordDisconnect(number)
	for _, e := range t.entries {
		e.set(number, resultNone)
		for _, r := range e.rejections {
			r.nodes = slices.DeleteFunc(r.nodes, func(n uint32) bool { return n == number })
		}
	}
	t.free = append(t.free, number)
}

// AddRevisions creates entries for all revisions after old, up to head.
func (t *Tracker) AddRevisions(old, head store.Position, now time.Time, connected []uint32) {
	first := max(old.Revision+1, head.Revision-min(head.Revision, maxRevisions-1))
	if old.Lineage != head.Lineage || old.Generation != head.Generation || old.Revision >= head.Revision {
		first = head.Revision
		t.entries = nil
	}
	if n := len(t.entries); n > 0 && t.entries[n-1].position.Revision+1 != first {
		t.entries = nil
	}

	for revision := first; revision <= head.Revision; revision++ {
		e := &entry{position: head, announcedAt: now, pending: len(connected)}
		e.position.Revision = revision
		if revision != head.Revision {
			e.position.Root = store.Position{}.Root // only the change log has the roots of intermediate revisions
		}
		for _, number := range connected {
			e.set(number, resultPending)
		}
		t.entries = append(t.entries, e)
	}

	if over := len(t.entries) - maxRevisions; over > 0 {
		t.entries = slices.Delete(t.entries, 0, over)
	}
}

// entriesBetween returns the entries for the revisions in (after, upTo].
func (t *Tracker) entriesBetween(after, upTo uint64) []*entry {
	if len(t.entries) == 0 {
		return nil
	}
	first := t.entries[0].position.Revision
	from, to := 0, 0
	if after+1 > first {
		from = int(min(after+1-first, uint64(len(t.entries))))
	}
	if upTo+1 > first {
		to = int(min(upTo+1-first, uint64(len(t.entries))))
	}
	return t.entries[from:max(from, to)]
}

func (t *Tracker) entry(revision uint64) *entry {
	if list := t.entriesBetween(revision-1, revision); revision > 0 && len(list) == 1 {
		return list[0]
	}
	return nil
}

// acknowledgedEntries returns the entries that a node's acknowledgment covers: the revisions in (from,
// to]. If from has another lineage or generation, it returns the entry for to and the earlier entries
// in which the node is pending.
func (t *Tracker) acknowledgedEntries(number uint32, from, to store.Position) []*entry {
	if n := len(t.entries); n == 0 || t.entries[n-1].position.Lineage != to.Lineage || t.entries[n-1].position.Generation != to.Generation {
		return nil
	}
	if from.Lineage == to.Lineage && from.Generation == to.Generation {
		return t.entriesBetween(from.Revision, to.Revision)
	}
	var out []*entry
	for _, e := range t.entries {
		if e.position.Revision == to.Revision || (e.position.Revision < to.Revision && e.get(number) == resultPending) {
			out = append(out, e)
		}
	}
	return out
}

// RecordApplied records that a node has moved from one position to another. A revision counts as
// rejected if the node holds back an entity because of it.
func (t *Tracker) RecordApplied(number uint32, from, to store.Position, held *heldback.List, now time.Time) {
	for _, e := range t.acknowledgedEntries(number, from, to) {
		took := max(0, now.Sub(e.announcedAt))
		was := e.get(number)
		if was != resultPending && was != resultNone {
			continue // keep the first result, whether applied or rejected
		}
		if why := held.CausedBy(e.position.Revision); len(why) > 0 {
			t.refused++
			t.reject(e, number, heldback.RefusalsOf(why), now)
			continue
		}

		e.set(number, resultAppliedBase+uint32(min(took.Milliseconds(), 1<<31)))
		if was == resultPending {
			e.applied++
			e.slowest = max(e.slowest, took, 1)
			t.nodeLatency.observe(took)
			t.finishPending(e)
		}
	}
}

// RecordRejected records that a node rejected the step from one position to another, and why.
func (t *Tracker) RecordRejected(number uint32, from, to store.Position, why []heldback.Refusal, now time.Time) {
	t.refused++
	for _, e := range t.acknowledgedEntries(number, from, to) {
		if was := e.get(number); was == resultPending || was == resultNone {
			t.reject(e, number, why, now)
		}
	}
}

func (t *Tracker) reject(e *entry, number uint32, why []heldback.Refusal, now time.Time) {
	was := e.get(number)
	e.set(number, resultRejected)
	e.addRejection(number, why, now)
	if was == resultPending {
		e.rejected++
		t.finishPending(e)
	}
}

// RecordDisconnect stops waiting for a node in all entries.
func (t *Tracker) RecordDisconnect(number uint32) {
	for _, e := range t.entries {
		if e.get(number) == resultPending {
			e.set(number, resultNone)
			t.finishPending(e)
		}
	}
}

// finishPending decrements the entry's pending count, and records the propagation time when it reaches
// zero.
func (t *Tracker) finishPending(e *entry) {
	e.pending--
	if e.pending == 0 && e.applied > 0 {
		e.propagation = e.slowest
		t.fleetLatency.observe(e.propagation)
	}
}

func (e *entry) get(number uint32) uint32 {
	if int(number) < len(e.nodes) {
		return e.nodes[number]
	}
	return resultNone
}

func (e *entry) set(number, to uint32) {
	if int(number) >= len(e.nodes) {
		if to == resultNone {
			return
		}
		e.nodes = append(e.nodes, make([]uint32, int(number)+1-len(e.nodes))...)
	}
	e.nodes[number] = to
}

// addRejection records why a node rejected the revision. Nodes with equal errors share one record.
func (e *entry) addRejection(number uint32, why []heldback.Refusal, now time.Time) {
	why = why[:min(len(why), maxReasonErrors)]
	for _, r := range e.rejections {
		if slices.Equal(r.errors, why) {
			r.nodes = append(r.nodes, number)
			return
		}
	}
	if len(e.rejections) < maxReasons {
		e.rejections = append(e.rejections, &rejection{now, slices.Clone(why), []uint32{number}})
	}
}

// histogram counts durations in buckets.
type histogram struct {
	buckets [len(histogramBounds) + 1]uint64
	sum     time.Duration
}

// histogramBounds are the upper bounds of buckets.
var histogramBounds = [...]time.Duration{
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond, time.Second, 2500 * time.Millisecond, 5 * time.Second,
	10 * time.Second, 30 * time.Second, time.Minute,
}

func (h *histogram) observe(d time.Duration) {
	i := 0
	for i < len(histogramBounds) && d > histogramBounds[i] {
		i++
	}
	h.buckets[i]++
	h.sum += d
}
