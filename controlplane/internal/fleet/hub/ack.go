package hub

import (
	"bytes"
	"reflect"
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
	for _, p := range []store.Position{s.state.sent.to, s.node.Position} {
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
	h, n := s.hub, s.node
	if from, awaited := s.originOf(p); awaited && s.vouchesFor(from, p) {
		s.reportToKeeper(h.keeper.Adopted)
	}
	if held != nil || len(s.lacks) > 0 {
		t := s.transitionTo(p)
		if t == nil {
			return
		}
		held = h.causes.Complete(held, s.lacks, t)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	s.markSeenLocked()
	if !s.expectsLocked(p) {
		return // stale or forged acknowledgment
	}
	if !reflect.DeepEqual(held, n.heldBack) {
		s.logHeldBackLocked(held)
		n.heldBack = held
		h.markChangedLocked(n, stateChanged)
		h.wakeWaitersLocked()
	}
	if !s.awaitsLocked(p) {
		return
	}
	s.applyLocked()
	h.markAppliedLocked(n, p, took, leftOut)
	if n.Reduced && p != s.reduced {
		n.Reduced = false
		h.markChangedLocked(n, stateChanged)
	}
	if len(leftOut) > 0 {
		h.markChangedLocked(n, stateChanged)
	} else {
		h.markChangedLocked(n, positionChanged)
	}
	h.dirty = true
	h.countAckLocked()
	if p != h.desiredPositionLocked(n, h.target) {
		s.wake()
	}
}

// expectsLocked reports whether p is valid in an acknowledgment: it was just sent to the node, or the
// node already serves it.
func (s *Session) expectsLocked(p store.Position) bool {
	return !s.endedLocked() && p != store.Position{} && (s.awaitsLocked(p) || p == s.node.Position)
}

// transitionTo returns the transition that an acknowledgment of p refers to, or nil if p is unexpected.
func (s *Session) transitionTo(p store.Position) *heldback.Transition {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if !s.expectsLocked(p) {
		return nil
	}
	t := &heldback.Transition{From: s.node.Position, To: p, HeldBefore: s.node.heldBack, Streamed: true}
	if s.awaitsLocked(p) {
		t.Rollout = s.state.sent.overlay
		t.EntersRollout = t.Rollout != nil && s.served.overlay == nil
		t.LeavesRollout = t.Rollout == nil && s.served.overlay != nil
	}
	return t
}

// logHeldBackLocked logs the first entity that the node holds back because of a new revision.
func (s *Session) logHeldBackLocked(held *heldback.List) {
	for i := range held.Listed() {
		if e := &held.Entities[i]; len(e.Causes) > 0 && e.Revision > s.node.Position.Revision {
			s.hub.log.Warn("node holds back an entity", "node_id", s.node.ID, "hostname", s.node.Hostname, "revision", e.Revision, "held_back", held.Total, "reason", e.Describe())
			return
		}
	}
}

func (h *Hub) markAppliedLocked(n *node, p store.Position, took time.Duration, leftOut []heldback.Refusal) {
	h.ledger.RecordApplied(n.number, n.Position, p, n.heldBack, n.LastSeen)
	n.Position, n.Source, n.AppliedAt, n.ApplyTime, n.lastProgressAt = p, "stream", n.LastSeen, took, n.LastSeen
	n.RefusedAt, n.Refusals, n.Reason, n.LeftOut = nil, nil, "", leftOut
	n.Forked, n.damaged = false, false
}

// Persisted records the position in the node's disk cache. It must be the served position or an earlier
// one.
func (s *Session) Persisted(p store.Position) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.markSeenLocked()
	at := s.node.Position
	before := p.Lineage == at.Lineage && p.Generation == at.Generation && p.Revision < at.Revision
	if !s.endedLocked() && (p == at || before) {
		s.node.Persisted = p
	}
}

// Rejected records that the node rejected position p, and why.
func (s *Session) Rejected(p, serving store.Position, why []heldback.Refusal) {
	h := s.hub
	if from, awaited := s.originOf(p); awaited && refusalHold(from, p, why) == holdOtherStore {
		s.reportToKeeper(h.keeper.Refused)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	s.markSeenLocked()
	if !s.awaitsLocked(p) {
		return
	}
	s.rejectLocked(why)
	message := "no reason given"
	if len(why) > 0 {
		message = why[0].Message
	}
	h.log.Warn("node rejected the configuration", "node_id", s.node.ID, "hostname", s.node.Hostname, "revision", p.Revision, "serving", serving.Revision, "errors", len(why), "first", message)
}

// warnInterval is the minimum time between divergence warnings for one node.
const warnInterval = time.Minute

// Diverged records that the node's configuration does not match its root hash. p is either the position
// that the node failed to verify or the one that it serves. The hub first sends a repair, then a full
// snapshot. If both fail, it sends nothing until the next change.
func (s *Session) Diverged(p, serving store.Position) {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	s.markSeenLocked()
	if s.endedLocked() {
		return
	}
	if s.state.phase == negotiating {
		return // the running transfer will fix it
	}
	if s.awaitsLocked(p) && s.state.sent.plan == snapshot.FullSnapshot {
		s.rejectLocked([]heldback.Refusal{{Message: "the node's root hash differs after a full snapshot"}})
		h.log.Error("node diverged after a snapshot", "node_id", s.node.ID, "revision", p.Revision)
		return
	}
	s.node.lastProgressAt = h.lastProgressLocked(s.node)
	if serving.Lineage == h.head.Lineage || serving == (store.Position{}) {
		s.node.Position = serving
	}
	s.node.damaged = true
	h.markChangedLocked(s.node, stateChanged)
	s.divergeLocked(p)
	if s.node.LastSeen.Sub(s.node.lastWarning) >= warnInterval {
		s.node.lastWarning = s.node.LastSeen
		h.log.Warn("node diverged; repairing", "node_id", s.node.ID, "revision", p.Revision, "serving", serving.Revision, "by", s.served.needs.String())
	}
}

// Beat records a heartbeat and the node's JSON report, which is empty if nothing has changed.
func (s *Session) Beat(data []byte) {
	r := nodereport.Parse(data)
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.markSeenLocked()
	if r.Waiting != nil {
		r.Waiting.At = s.node.LastSeen
	}
	if len(data) > 0 {
		s.node.report.Draining, s.node.report.Waiting = r.Draining, r.Waiting
		s.node.report.CacheError = r.CacheError
		s.node.report.Dependencies = r.Dependencies
		s.node.report.LimitedProxies = r.LimitedProxies
		s.node.report.SSLCertExpiry = r.SSLCertExpiry
		s.node.report.TLSSettings = r.TLSSettings
		for _, t := range r.TLSSettings {
			if t.Setting == "cluster_cert" && t.NotAfter != 0 { // the connection outlives a renewal
				s.node.CertExpiry = time.Unix(t.NotAfter, 0)
			}
		}
		s.hub.markChangedLocked(s.node, stateChanged)
	}
	if r.Balancer != nil {
		s.node.report.Balancer = r.Balancer
	}
	if r.Configuration != nil {
		s.node.report.Configuration = r.Configuration
	}
	if r.Integrity != nil {
		s.node.report.Integrity = r.Integrity
	}
}

// MarkSeen updates the time at which the node was last seen.
func (s *Session) MarkSeen() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.markSeenLocked()
}

func (s *Session) markSeenLocked() { s.node.LastSeen = s.hub.o.Now() }
