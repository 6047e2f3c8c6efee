package hub

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Revision is the per-node outcome of a revision.
type Revision struct {
	// Known reports whether per-node results were recorded for the revision. They are missing for old
	// revisions and for those from before the control plane started.
	Known bool
	// AnnouncedAt is when the hub began to distribute the revision.
	AnnouncedAt time.Time
	// Applied, Refused and Missing are sorted by node ID. A node that rejected the revision stays in
	// Refused, whatever it applies later. Missing includes disconnected nodes that lack the revision.
	Applied, Refused, Missing []NodeRevision
	// PropagationTime is how long the slowest connected node took to apply the revision, or 0 while
	// some are pending.
	PropagationTime time.Duration
}

// NodeRevision is the outcome of a revision on one node.
type NodeRevision struct {
	ID, Hostname string
	Connected    bool
	// At is when the node applied or rejected the revision. It is zero if unknown, as when the node
	// already had the revision on connecting.
	At time.Time
	// Serving is what the node serves now.
	Serving store.Position
	Errors  []Refusal
}

// Revision returns the per-node outcome of revision n.
func (h *Hub) Revision(n uint64) Revision {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := Revision{}
	e := h.ledger.entry(n)
	if e != nil {
		out.Known, out.AnnouncedAt, out.PropagationTime = true, e.announcedAt, e.propagation
	}
	for _, node := range h.nodes {
		at := NodeRevision{ID: node.ID, Hostname: node.Hostname, Connected: node.isOnline(), Serving: node.Position}
		state := resultNone
		if e != nil {
			state = e.get(node.number)
		}
		has := h.hasRevisionLocked(node, n)
		why, refuses := h.rejectsRevisionLocked(node, n)
		switch {
		case state == resultRejected:
			for _, r := range e.rejections {
				if slices.Contains(r.nodes, node.number) {
					at.At, at.Errors = r.at, r.errors
				}
			}
			out.Refused = append(out.Refused, at)
		case state < resultAppliedBase && refuses:
			at.Errors = why
			out.Refused = append(out.Refused, at)
		case state >= resultAppliedBase:
			at.At = e.announcedAt.Add(time.Duration(state-resultAppliedBase) * time.Millisecond)
			out.Applied = append(out.Applied, at)
		case has:
			out.Applied = append(out.Applied, at)
		default:
			out.Missing = append(out.Missing, at)
		}
	}
	for _, list := range [][]NodeRevision{out.Applied, out.Refused, out.Missing} {
		slices.SortFunc(list, func(a, b NodeRevision) int { return strings.Compare(a.ID, b.ID) })
	}
	return out
}

// hasRevisionLocked reports whether a node serves the given revision of this store, or a later one.
func (h *Hub) hasRevisionLocked(n *node, revision uint64) bool {
	p := n.Position
	return p.Lineage == h.head.Lineage && p.Generation == h.head.Generation && p.Revision >= revision && p.Revision <= h.head.Revision &&
		(!n.isOnline() || n.hasVerifiedPosition())
}

// rejectsRevisionLocked reports whether a node's current state shows that it rejected a revision or
// holds back an entity because of it. This covers rejections that the node reported on connecting,
// which are not in the ledger.
func (h *Hub) rejectsRevisionLocked(n *node, revision uint64) (why []Refusal, refuses bool) {
	if p := n.RefusedAt; p != nil && p.Revision == revision && sameHistory(*p, h.head) {
		return n.Refusals, true
	}
	if sameHistory(n.Position, h.head) {
		why = refusalsOf(n.heldBack.causedBy(revision))
	}
	return why, len(why) > 0
}

// Counts is the number of nodes with each outcome of a revision.
type Counts struct {
	Known                     bool
	Applied, Refused, Missing int
	PropagationTime           time.Duration
}

// RevisionCounts returns the Counts of each given revision.
func (h *Hub) RevisionCounts(revisions []uint64) []Counts {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := make([]Counts, len(revisions))
	for i, n := range revisions {
		c := &out[i]
		e := h.ledger.entry(n)
		if e != nil {
			c.Known, c.PropagationTime = true, e.propagation
		}
		for _, node := range h.nodes {
			state := resultNone
			if e != nil {
				state = e.get(node.number)
			}
			switch _, refuses := h.rejectsRevisionLocked(node, n); {
			case state == resultRejected, state < resultAppliedBase && refuses:
				c.Refused++
			case state >= resultAppliedBase || h.hasRevisionLocked(node, n):
				c.Applied++
			default:
				c.Missing++
			}
		}
	}
	return out
}

// recipientsLocked returns the ledger numbers of the connected nodes that must apply a new head. It
// omits nodes that are ahead of the store, and nodes that received the head before the hub was notified
// of it.
func (h *Hub) recipientsLocked(head store.Position) []uint32 {
	out := make([]uint32, 0, h.connected)
	for _, n := range h.nodes {
		p := n.Position
		has := p == head || p.Lineage == head.Lineage && p.Generation == head.Generation && p.Revision > head.Revision
		if s := n.session; (n.remote != nil || s != nil && !s.endedLocked()) && !n.isAheadOfStore() && !has {
			out = append(out, n.number)
		}
	}
	return out
}

// Stats holds the metrics of the configuration stream since the hub started.
type Stats struct {
	// Bounds are the upper bucket bounds of NodeBuckets and FleetBuckets, which also have an overflow
	// bucket.
	Bounds []time.Duration
	// NodeBuckets is a non-cumulative histogram of the time that each node took to apply a revision.
	// FleetBuckets is the same for only the slowest node of each revision.
	NodeBuckets, FleetBuckets []uint64
	NodeSum, FleetSum         time.Duration
	// Connected is the number of connected nodes. States counts all listed nodes by state.
	Connected int
	States    map[State]int
	// Refused counts rejections.
	// Sent counts the updates sent, by type, such as "delta".
	// SentBytes is their total size.
	Refused   uint64
	Sent      map[string]uint64
	SentBytes uint64
	// EntityErrors are the entities that are not in effect on connected nodes.
	EntityErrors []EntityError
}

// Stats returns the current metrics.
func (h *Hub) Stats() Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := &h.ledger
	f := Stats{
		Bounds: histogramBounds[:], NodeBuckets: slices.Clone(l.nodeLatency.buckets[:]), FleetBuckets: slices.Clone(l.fleetLatency.buckets[:]),
		NodeSum: l.nodeLatency.sum, FleetSum: l.fleetLatency.sum, Connected: h.connected + h.remote, Refused: l.refused,
		States: map[State]int{Syncing: 0, Applied: 0, Refused: 0, Held: 0, Stalled: 0, Away: 0},
		Sent:   map[string]uint64{"delta": h.sent.deltas.Load(), "repair": h.sent.repairs.Load(), "snapshot": h.sent.snapshots.Load()}, SentBytes: h.sent.bytes.Load(),
	}
	for _, n := range h.nodes {
		f.States[h.nodeStateLocked(n)]++
	}
	f.EntityErrors = h.entityErrorsLocked()
	return f
}

// sentCounters counts what was sent to nodes. It needs no lock.
type sentCounters struct{ deltas, repairs, snapshots, bytes atomic.Uint64 }

// count adds a delivery to the counters.
func (s *sentCounters) count(d *Delivery) {
	var messages [][]byte
	switch {
	case d.Snapshot != nil:
		s.snapshots.Add(1)
		messages = d.Snapshot.Messages
	case d.Step != nil && d.Step.Plan == snapshot.Repair:
		s.repairs.Add(1)
		messages = d.Step.Messages
	case d.Step != nil:
		s.deltas.Add(1)
		messages = d.Step.Messages
	}
	for i, m := range messages {
		if d.Snapshot != nil && i < len(messages)-1 && i/8 < len(d.Skip) && d.Skip[i/8]&(1<<(i%8)) != 0 {
			continue
		}
		s.bytes.Add(uint64(len(m)))
	}
}
