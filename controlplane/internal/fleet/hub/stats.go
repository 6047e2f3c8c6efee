package hub

import (
	"sync/atomic"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
)

// Stats holds the metrics of the configuration stream since the hub started.
type Stats struct {
	nodelist.Totals
	// Sent counts the updates sent, by type, such as "delta".
	// SentBytes is their total size.
	Sent      map[string]uint64
	SentBytes uint64
}

// Stats returns the current metrics.
func (h *Hub) Stats() Stats {
	return Stats{
		Totals:    h.nodes.Totals(),
		Sent:      map[string]uint64{"delta": h.sent.deltas.Load(), "repair": h.sent.repairs.Load(), "snapshot": h.sent.snapshots.Load()},
		SentBytes: h.sent.bytes.Load(),
	}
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
		isChunk := d.Snapshot != nil && i < len(messages)-1 // the last message is always sent
		hasSkipBit := i/8 < len(d.Skip) && d.Skip[i/8]&(1<<(i%8)) != 0
		if isChunk && hasSkipBit {
			continue
		}
		s.bytes.Add(uint64(len(m)))
	}
}
