package controlclient

import (
	"cmp"
	"fmt"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// mayRevokeAccess reports whether u may revoke access: it deletes or changes an entity, or adds one of a kind
// that is not declared additive. next is the state after u, not yet committed.
func (s *state) mayRevokeAccess(u *config.Update, next *state, plugins *pluginset.Set) bool {
	if s.position.IsZero() {
		return true // assume so, because what earlier processes served is unknown
	}
	if u.Full && s.countRemoved(next) > 0 {
		return true
	}
	for _, c := range u.Changes {
		before, exists := s.get(key{c.Kind, c.ID})
		switch {
		case c.Op == config.Delete, exists && string(before.body()) != string(c.Body):
			return true
		case !exists && !plugins.DeclaredEntity(c.Kind).Traits.Additive:
			return true
		}
	}
	return false
}

// isOlderRevision reports whether a is an earlier revision than b in the same configuration store.
func isOlderRevision(a, b config.Position) bool {
	return a.Lineage == b.Lineage && cmp.Or(cmp.Compare(a.Generation, b.Generation), cmp.Compare(a.Revision, b.Revision)) < 0
}

// checkFloor rejects a configuration from disk or from a peer that would restore access which this node
// has already revoked. Only a control plane can roll the node back.
func (c *Client) checkFloor(u *config.Update) error {
	if c.o.Guard == nil {
		return nil
	}
	if u.Source == config.SourceCache && c.o.Guard.FloorUnknown() {
		return fmt.Errorf("the prefix is or was not writable, so this node may have revoked access after revision %d", u.To.Revision)
	}
	if c.hasLeft(u.To.Lineage) {
		return fmt.Errorf("revision %d is of a store that this node has left", u.To.Revision)
	}
	floor := c.o.Guard.Floor()
	cacheOfOtherStore := u.Source == config.SourceCache && !floor.IsZero() && u.To.Lineage != floor.Lineage
	if isOlderRevision(u.To, floor) || cacheOfOtherStore {
		return fmt.Errorf("revision %d predates revision %d, which this node applied and which may have revoked access", u.To.Revision, floor.Revision)
	}
	return nil
}

// postponeSnapshot defers a snapshot that would restore revoked access, provided that the control plane has the
// later changes. This happens because the control plane reuses older snapshots and sends deltas after
// them. If u is such a delta, it is replaced with the snapshot and the delta merged. The result reports
// whether u was deferred.
func (s *session) postponeSnapshot(u *config.Update) bool {
	if p := s.postponed; p != nil && !u.Full { // the root hash later verifies that u follows the snapshot
		u.Full = true
		u.From = config.Position{}
		u.Changes = mergeChanges(append(p.Changes, u.Changes...))
	}
	s.postponed = nil
	if !u.Full || s.c.o.Guard == nil {
		return false
	}
	if floor := s.c.o.Guard.Floor(); isOlderRevision(u.To, floor) && !isOlderRevision(s.c.Status().Head, floor) {
		s.postponed = new(*u)
	}
	return s.postponed != nil
}

// updateFloor records an update from a control plane as the floor, the oldest revision that
// the node may start from. It does so only if the update may revoke access, has another lineage or
// generation, or rolls back, or if the floor is unknown or was raised by noteLostStore.
func (c *Client) updateFloor(before config.Position, u *config.Update, revokes bool) {
	if c.o.Guard == nil {
		return
	}
	if from := cmp.Or(before, c.o.Guard.Floor()); from.Lineage != u.To.Lineage {
		c.o.Guard.RecordMove(from, u.To.Lineage)
	}
	jumps := !sameHistory(before, u.To) || u.To.Revision < before.Revision
	if revokes || jumps || c.o.Guard.FloorUnknown() || c.Status().ServesLostStore {
		c.o.Guard.RecordRevocation(u.To)
	}
}
