package hub

import (
	"bytes"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// ResolvePosition expands an abbreviated position (a revision and a root hash prefix) to a full one. It
// matches against the position that awaits acknowledgment and the one that the node serves. Without a
// match, only Revision is set.
func (s *Session) ResolvePosition(revision uint64, root []byte) store.Position {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	for _, p := range []store.Position{s.state.sent.to, s.served.position} {
		if p.Revision == revision && bytes.HasPrefix(p.Root[:], root) {
			return p
		}
	}
	return store.Position{Revision: revision}
}

// Applied records that the node now serves position p. leftOut lists the parts of the configuration
// that the node ignores, and held lists the entities that it cannot build. If the node already served
// p, only held is updated. The hub takes ownership of held.
func (s *Session) Applied(p store.Position, took time.Duration, leftOut []heldback.Refusal, held *heldback.List) {
	h := s.hub
	if lineage, adopts := s.adopts(p); adopts {
		err := h.keeper.Adopted(lineage)
		s.retryUnlessKept(err)
	}
	if held != nil || len(s.lacks) > 0 {
		t := s.transitionTo(p)
		if t == nil {
			return
		}
		held = h.causes.Complete(held, s.lacks, t)
	}

	s.conn.MarkSeen()
	h.mu.Lock()
	defer h.mu.Unlock()

	if !s.expectsLocked(p) {
		return // stale or forged acknowledgment
	}
	if !s.awaitsLocked(p) {
		s.holdBackLocked(held)
		return
	}

	s.applyLocked(took, leftOut, held)
	if p != s.desiredLocked(h.target) {
		s.wake()
	}
}

// expectsLocked reports whether p is valid in an acknowledgment: it was just sent to the node, or the
// node already serves it.
func (s *Session) expectsLocked(p store.Position) bool {
	if s.endedLocked() || p == (store.Position{}) {
		return false
	}
	return s.awaitsLocked(p) || p == s.served.position
}

// transitionTo returns the transition that an acknowledgment of p refers to, or nil if p is unexpected.
func (s *Session) transitionTo(p store.Position) *heldback.Transition {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if !s.expectsLocked(p) {
		return nil
	}
	t := &heldback.Transition{From: s.served.position, To: p, HeldBefore: s.served.heldBack, Streamed: true, Rollout: s.served.overlay}
	if s.awaitsLocked(p) {
		t.Rollout = s.state.sent.overlay
		t.EntersRollout = t.Rollout != nil && s.served.overlay == nil
		t.LeavesRollout = t.Rollout == nil && s.served.overlay != nil
	}
	return t
}

// Persisted records the position in the node's disk cache. It must be the served position or an earlier
// one.
func (s *Session) Persisted(p store.Position) { s.conn.RecordPersisted(p) }

// Rejected records that the node rejected position p, and why.
func (s *Session) Rejected(p, serving store.Position, why []heldback.Refusal) {
	h := s.hub
	if from, awaited := s.originOf(p); awaited && showsLoss(from, p, why) {
		err := h.keeper.Refused(from.Lineage, h.isFollowed())
		s.retryUnlessKept(err)
	}
	s.conn.MarkSeen()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !s.awaitsLocked(p) {
		return
	}
	s.rejectLocked(why)
	message := "no reason given"
	if len(why) > 0 {
		message = why[0].Message
	}
	h.log.Warn("node rejected the configuration",
		"node_id", s.nodeID, "hostname", s.hostname, "revision", p.Revision, "serving", serving.Revision, "errors", len(why), "first", message)
}

// Diverged records that the node's configuration does not match its root hash. p is either the position
// that the node failed to verify or the one that it serves. The hub first sends a repair, then a full
// snapshot. If both fail, it sends nothing until the next change.
func (s *Session) Diverged(p, serving store.Position) {
	h := s.hub
	s.conn.MarkSeen()

	h.mu.Lock()
	defer h.mu.Unlock()

	if s.endedLocked() {
		return
	}
	if s.state.phase == negotiating {
		return // the running transfer will fix it
	}
	if s.awaitsLocked(p) && s.state.sent.plan == snapshot.FullSnapshot {
		s.rejectLocked([]heldback.Refusal{{Message: "the node's root hash differs after a full snapshot"}})
		h.log.Error("node diverged after a snapshot", "node_id", s.nodeID, "revision", p.Revision)
		return
	}

	warn := s.divergeLocked(p, serving)
	if warn {
		h.log.Warn("node diverged; repairing", "node_id", s.nodeID, "revision", p.Revision, "serving", serving.Revision, "by", s.served.needs.String())
	}
}

// Beat records a heartbeat and the node's JSON report, which is empty if nothing has changed.
func (s *Session) Beat(data []byte) {
	if len(data) == 0 {
		s.conn.MarkSeen()
		return
	}
	r := nodereport.Parse(data)
	s.conn.RecordReport(&r)
}

// MarkSeen updates the time at which the node was last seen.
func (s *Session) MarkSeen() { s.conn.MarkSeen() }
