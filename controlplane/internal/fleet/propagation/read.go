package propagation

import (
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
)

// Timing is how a revision spread.
type Timing struct {
	// Known is false for a revision that the tracker lacks.
	Known       bool
	AnnouncedAt time.Time
	// Propagation is how long the slowest node took, or 0 while some are pending.
	Propagation time.Duration
}

// Timing returns how a revision spread.
func (t *Tracker) Timing(revision uint64) Timing {
	e := t.entry(revision)
	if e == nil {
		return Timing{}
	}
	return Timing{Known: true, AnnouncedAt: e.announcedAt, Propagation: e.propagation}
}

// Oldest returns when the oldest known revision in (after, upTo] was announced.
func (t *Tracker) Oldest(after, upTo uint64) (at time.Time, found bool) {
	list := t.entriesBetween(after, upTo)
	if len(list) == 0 {
		return at, false
	}
	return list[0].announcedAt, true
}

// Result reports what a node first did with a revision. Both results are false if that is not recorded.
func (t *Tracker) Result(revision uint64, number uint32) (applied, rejected bool) {
	e := t.entry(revision)
	if e == nil {
		return false, false
	}
	return e.get(number) >= resultAppliedBase, e.get(number) == resultRejected
}

// Details returns when a node applied or rejected a revision, and the errors, as far as they are recorded.
func (t *Tracker) Details(revision uint64, number uint32) (at time.Time, why []heldback.Refusal) {
	e := t.entry(revision)
	if e == nil {
		return at, nil
	}
	if result := e.get(number); result >= resultAppliedBase {
		return e.announcedAt.Add(time.Duration(result-resultAppliedBase) * time.Millisecond), nil
	}
	for _, r := range e.rejections {
		if slices.Contains(r.nodes, number) {
			return r.at, r.errors
		}
	}
	return at, nil
}

// Metrics are the totals since the tracker was created.
type Metrics struct {
	// Bounds are the upper bucket bounds of NodeBuckets and FleetBuckets, which also have an overflow
	// bucket.
	Bounds []time.Duration
	// NodeBuckets is a non-cumulative histogram of the time that each node took to apply a revision.
	// FleetBuckets is the same for only the slowest node of each revision.
	NodeBuckets, FleetBuckets []uint64
	NodeSum, FleetSum         time.Duration
	// Refused counts rejections.
	Refused uint64
}

// Metrics returns a copy of the totals.
func (t *Tracker) Metrics() Metrics {
	return Metrics{
		Bounds:       histogramBounds[:],
		NodeBuckets:  slices.Clone(t.nodeLatency.buckets[:]),
		FleetBuckets: slices.Clone(t.fleetLatency.buckets[:]),
		NodeSum:      t.nodeLatency.sum,
		FleetSum:     t.fleetLatency.sum,
		Refused:      t.refused,
	}
}
