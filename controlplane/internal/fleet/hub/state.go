package hub

import (
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/roothash"
)

// This file has a session's state and all of its transitions. Other files only read the state.
//
//	idle, onHold --> awaitingAck   a delta is sent
//	idle, onHold --> negotiating   a snapshot or repair begins
//	idle, onHold --> queued        it must wait for a transfer slot
//	queued       --> idle          it has the slot
//	negotiating  --> awaitingAck   the snapshot or repair is sent
//	awaitingAck  --> idle          the node has applied it, or has diverged
//	awaitingAck  --> onHold        the node has rejected it
//	idle        <--> onHold        the store has nothing that the node may take, or has again
//	any          --> dismissed     the hub ends the session
//	any          --> closed        the stream has ended

// phase names a session's state.
type phase uint8

const (
	idle phase = iota + 1
	onHold
	queued
	negotiating
	awaitingAck
	dismissed
	closed
)

// hold is the reason why a node does not follow the store.
type hold uint8

const (
	// holdWritesLost means that the node has writes that the store lacks. It is listed as Held.
	holdWritesLost hold = iota + 1
	// holdOtherStore means that the node keeps to another store. It is listed as Refused.
	holdOtherStore
	// holdRejected means that the node cannot use a revision. It is listed as Refused.
	holdRejected
	// holdStoreLost and holdUnconfigured keep a node from becoming ready with a part of the configuration.
	holdStoreLost
	holdUnconfigured
)

const reasonUnconfigured = "the control plane has no configuration yet"

// state is a phase with its data. The fields of the other phases are zero.
type state struct {
	phase phase
	// onHold
	hold hold
	// reofferAt is when a node that has just refused the store may get another snapshot, or zero.
	reofferAt time.Time
	// negotiating; next is nil while it is the node's turn
	transfer  *transfer
	next      *Delivery
	queriedAt time.Time
	// awaitingAck
	sent update
	// dismissed
	goodbye Goodbye
}

// update is a position that was sent to a node.
type update struct {
	to   store.Position
	plan snapshot.Plan
	// overlay is set if the position is a rollout's staged configuration.
	overlay *snapshot.Overlay
	// stableRoot is the root of the position without that overlay.
	stableRoot roothash.Root
}

// served is what a session knows about the node's position. It lasts through the phases.
type served struct {
	// verified means that the position is in this store's history.
	verified bool
	// overlay is set if the position is a rollout's staged configuration.
	overlay *snapshot.Overlay
	// stableRoot is the root of the position without a rollout's changes, or zero if that is unknown.
	stableRoot roothash.Root
	// needs is Repair or FullSnapshot if a delta will not do.
	needs snapshot.Plan
}

func (s *Session) endedLocked() bool { return s.state.phase >= dismissed }

// awaitsLocked reports whether p was sent and not yet acknowledged.
func (s *Session) awaitsLocked(p store.Position) bool {
	return s.state.phase == awaitingAck && s.state.sent.to == p
}

// rejectsLocked reports whether the session is held because the node has rejected p.
func (s *Session) rejectsLocked(p store.Position) bool {
	byNode := s.state.hold == holdRejected || s.state.hold == holdOtherStore
	return byNode && s.node.RefusedPosition() == p
}

// needsStepLocked reports whether the session should look for an update to send.
func (s *Session) needsStepLocked() bool {
	if s.state.phase != idle && s.state.phase != onHold {
		return false
	}
	goal := s.node.DesiredPosition(s.hub.target)
	if s.rejectsLocked(goal) || s.hub.o.Now().Before(s.state.reofferAt) {
		return false
	}
	return s.node.Position != goal || s.served.needs != 0
}

// beginLocked sets the first state. A node that refused this store is asked again, because the store may
// have been confirmed since.
func (s *Session) beginLocked(hello *Hello) {
	s.served = served{verified: hello.Position == s.hub.nodes.HeadLocked(), stableRoot: hello.StableRoot}
	s.state = state{phase: idle}
	if s.node.RefusedAt != nil && refusalHold(hello.Position, hello.Refused, hello.Refusals) == holdRejected {
		s.state = state{phase: onHold, hold: holdRejected}
	}
}

// enterLocked makes a transition, unless the session has ended.
func (s *Session) enterLocked(next state) {
	if s.endedLocked() {
		return
	}
	if next.hold != s.state.hold {
		s.node.Reason = ""
		s.node.ResetStallTimer()
		s.node.Announce()
	}
	s.state = next
}

// holdLocked keeps updates from the node. reason is "" if the node has given its own.
func (s *Session) holdLocked(why hold, reason string) {
	if s.endedLocked() {
		return
	}
	s.enterLocked(state{phase: onHold, hold: why})
	s.node.Reason = reason
	s.hub.slots.releaseOrDequeueLocked(s, s.hub.o.Now())
}

// withholdLocked keeps a position of a lost store from the node. A node of another store is listed as if it had
// refused that position itself.
func (s *Session) withholdLocked(p store.Position) {
	reason := s.hub.lostReasonLocked()
	if !s.endedLocked() && servesOtherStore(s.node.Position, p) {
		s.node.RecordRejected(p, []heldback.Refusal{{Field: heldback.FieldOtherStore, Message: reason}})
	}
	s.holdLocked(holdStoreLost, reason)
}

// resumeLocked has a held or queued session look for an update again.
func (s *Session) resumeLocked() {
	s.enterLocked(state{phase: idle})
	s.wake()
}

// planLocked enters the state that a step calls for, and reports whether the step may be sent now.
func (s *Session) planLocked(step *snapshot.Step) bool {
	if s.endedLocked() {
		return false
	}
	switch step.Plan {
	case snapshot.Held:
		s.holdAheadLocked(step)
		return false
	case snapshot.UpToDate:
		s.served.overlay = step.Overlay
		s.served.stableRoot = step.StableRoot()
		s.catchUpLocked()
		return false
	case snapshot.Delta:
		s.verifyLocked()
	case snapshot.FullSnapshot, snapshot.Repair:
		s.served.verified = false
	}
	if s.rejectsLocked(step.To) {
		return false
	}
	if step.Snapshot != nil { // a reduced snapshot is due even if the node serves the head
		s.served.needs = snapshot.FullSnapshot
	}
	if step.Plan != snapshot.Delta && !s.hub.slots.acquireOrQueueLocked(s, s.hub.o.Now()) {
		s.enterLocked(state{phase: queued})
		return false
	}
	s.enterLocked(state{phase: idle})
	return true
}

// holdAheadLocked holds a node that has writes which the store lacks.
func (s *Session) holdAheadLocked(step *snapshot.Step) {
	if s.state.hold != holdWritesLost {
		s.hub.log.Error("node is ahead of the store; updates are held", "node_id", s.node.ID, "reason", step.Reason)
	}
	forked := step.Forked || s.served.verified // a store that had the position is not merely behind
	if forked && !s.node.Forked {
		s.node.Forked = true
		s.node.Announce()
	}
	s.served.verified = false
	s.holdLocked(holdWritesLost, step.Reason)
}

// catchUpLocked records that the node serves what it should.
func (s *Session) catchUpLocked() {
	s.verifyLocked()
	s.enterLocked(state{phase: idle})
}

func (s *Session) verifyLocked() {
	if !s.served.verified {
		s.served.verified = true
		s.node.Forked = false
		s.node.Announce()
	}
}

// negotiateLocked sets the next message of a snapshot or repair.
func (s *Session) negotiateLocked(t *transfer, next Delivery) {
	s.enterLocked(state{phase: negotiating, transfer: t, next: &next, queriedAt: s.hub.o.Now()})
	s.wake()
}

// sendLocked records that a delivery of configuration is being written.
func (s *Session) sendLocked(d *Delivery) {
	var sent update
	switch {
	case d.Step != nil:
		sent = update{to: d.Step.To, plan: d.Step.Plan, overlay: d.Step.Overlay, stableRoot: d.Step.StableRoot()}
	case d.Snapshot != nil:
		sent = update{to: d.Snapshot.To, plan: snapshot.FullSnapshot, stableRoot: d.Snapshot.To.Root}
	default: // a query or a manifest
		s.state.next = nil
		return
	}
	s.served.needs = 0
	s.enterLocked(state{phase: awaitingAck, sent: sent})
}

// applyLocked records that the node serves the position that was sent.
func (s *Session) applyLocked() {
	s.served = served{verified: true, overlay: s.state.sent.overlay, stableRoot: s.state.sent.stableRoot}
	s.enterLocked(state{phase: idle})
	s.hub.slots.releaseOrDequeueLocked(s, s.node.LastSeen)
}

// rejectLocked records that the node does not take the position that was sent.
func (s *Session) rejectLocked(why []heldback.Refusal) {
	n := s.node
	p := s.state.sent.to
	n.RecordRejected(p, why)
	s.served.needs = 0
	s.holdLocked(refusalHold(n.Position, p, why), "")
	if s.state.hold == holdOtherStore {
		s.state.reofferAt = s.hub.o.Now().Add(reofferDelay)
		time.AfterFunc(reofferDelay, s.wake)
	}
	s.wake() // a later revision may be pending
}

// divergeLocked records that the node's entities do not match position p. A repair follows, or a snapshot if
// p came from a repair.
func (s *Session) divergeLocked(p store.Position) {
	repairFailed := s.awaitsLocked(p) && s.state.sent.plan == snapshot.Repair
	s.served.verified = false
	s.served.stableRoot = roothash.Root{}
	switch {
	case repairFailed, !s.repair:
		s.served.needs = snapshot.FullSnapshot
	case s.served.needs == 0:
		s.served.needs = snapshot.Repair
	}
	if s.awaitsLocked(p) {
		s.enterLocked(state{phase: idle})
		s.hub.slots.releaseOrDequeueLocked(s, s.node.LastSeen)
	}
	s.wake()
}

// StatusLocked implements nodelist.Session.
func (s *Session) StatusLocked() nodelist.SessionStatus {
	return nodelist.SessionStatus{
		Verified: s.served.verified, Ahead: s.state.hold == holdWritesLost, Replaying: s.replaying,
		InProcess: s.inProcess, Ended: s.endedLocked(),
	}
}

// DismissLocked implements nodelist.Session.
func (s *Session) DismissLocked(reason string, retry time.Duration) {
	s.dismissLocked(reason, retry)
	s.hub.leaveRoundLocked(s)
}

// dismissLocked ends the session, so that Next returns a Goodbye.
func (s *Session) dismissLocked(reason string, retry time.Duration) {
	if s.endedLocked() {
		return
	}
	s.hub.slots.releaseOrDequeueLocked(s, s.hub.o.Now())
	s.state = state{phase: dismissed, goodbye: Goodbye{reason, retry}}
	s.wasDismissed.Store(true)
	s.wake()
}

// closeLocked ends the session without a Goodbye.
func (s *Session) closeLocked() {
	s.hub.slots.releaseOrDequeueLocked(s, s.hub.o.Now())
	s.state = state{phase: closed}
}
