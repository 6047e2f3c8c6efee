package hub

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// otherStoreField is the heldback.Refusal.Field with which a node says that it keeps to another store.
const otherStoreField = "lineage"

// StoreLost reports whether the store has replaced a lost one.
func (h *Hub) StoreLost() bool { return h.keeper.Lost() }

// NoteUnreachableNode records that a node which serves the given store could not complete its TLS handshake,
// as happens when the cluster's keys were lost with the store. Nodes of 0.5.0 do not name their store.
func (h *Hub) NoteUnreachableNode(lineage string) {
	head, err := h.o.Store.Position()
	mayBeOurs := lineage == head.Lineage || lineage == "" && head.Revision > 0
	if err != nil || mayBeOurs {
		return
	}
	if err := h.keeper.Refused(); err != nil {
		h.log.Debug("cannot mark the store as lost", "error", err) // the node tries again
	}
}

// setStanding has the nodes reconnect whose hold begins or ends with a new standing, because only a
// greeting tells a node why it is held.
func (h *Hub) setStanding(standing store.Standing) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.storeLost = standing == store.Lost
	if h.storeLost {
		h.log.Error(reasonStoreLost)
	}
	for s := range h.sessions {
		switch {
		case h.storeLost && !s.vouchesLocked():
			s.dismissLocked(reasonStoreLost, 0)
		case s.state.hold == holdStoreLost:
			s.dismissLocked("the store is no longer lost", 0)
		case s.state.hold == holdOtherStore && !h.storeLost:
			s.resumeLocked()
		}
	}
}

// servesOtherStore reports whether a node at position p has entities of another store than head's.
func servesOtherStore(p, head store.Position) bool {
	return p.HasEntities() && p.Lineage != head.Lineage
}

// ServesOtherStore reports whether the node serves entities of another store.
func (s *Session) ServesOtherStore() bool {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	return servesOtherStore(s.node.Position, s.hub.nodes.HeadLocked())
}

// vouchesLocked reports whether the node, by moving from its position to this store, would show that the store
// lacks nothing. A lost store is offered only to such nodes.
func (s *Session) vouchesLocked() bool {
	h, serves := s.hub, s.node.Position
	if !s.compares || !servesOtherStore(serves, h.nodes.HeadLocked()) {
		return false
	}
	outdated := h.storeLost && h.nodes.RefusedAfterLocked(serves)
	return !outdated
}

// adopts reports whether an acknowledgment of p shows that the store lacks nothing.
func (s *Session) adopts(p store.Position) bool {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	return s.awaitsLocked(p) && s.vouchesLocked()
}

// refusalHold returns the hold for a node that serves one position and has rejected another.
func refusalHold(serves, rejected store.Position, why []heldback.Refusal) hold {
	saysSo := slices.ContainsFunc(why, func(r heldback.Refusal) bool { return r.Kind == "" && r.Field == otherStoreField })
	if saysSo || servesOtherStore(serves, rejected) {
		return holdOtherStore
	}
	return holdRejected
}

// observeStanding tells the keeper whether any node serves routes of the store.
func (h *Hub) observeStanding() {
	if h.keeper.Refresh() != store.New {
		return
	}
	if err := h.keeper.Observe(h.o.Now(), h.nodes.ServesRoutes()); err != nil {
		h.log.Warn("cannot mark the store as in use", "error", err)
	}
}

// originOf returns the node's position, and whether an update from there to p awaits its acknowledgment.
func (s *Session) originOf(p store.Position) (from store.Position, awaited bool) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	return s.node.Position, s.awaitsLocked(p)
}

// reportToKeeper calls a method of the keeper. If that fails, the node reconnects and is asked again.
func (s *Session) reportToKeeper(report func() error) {
	if err := report(); err != nil {
		s.hub.mu.Lock()
		defer s.hub.mu.Unlock()
		s.dismissLocked(err.Error(), nodelist.BeatInterval)
	}
}
