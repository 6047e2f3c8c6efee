package hub

import (
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/standing"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// reofferDelay is the least time between two snapshots for a node that keeps to another store. The node compares each
// snapshot with its whole configuration, and refilling a lost store can take thousands of revisions.
const reofferDelay = time.Second

// StoreIdentity returns the identity of the store.
func (h *Hub) StoreIdentity() store.Identity { return h.keeper.Refresh() }

// IsOtherStore reports whether a lineage that a configured node names is another store's.
func (h *Hub) IsOtherStore(lineage string) bool {
	head, err := h.o.Store.Position()
	return err == nil && lineage != head.Lineage
}

// setIdentity records the store's new identity. Nodes whose hold begins or ends with it must reconnect, because only a
// greeting tells a node why it is held.
func (h *Hub) setIdentity(id store.Identity) {
	h.mu.Lock()
	defer h.mu.Unlock()

	wasLost := h.identity.Distrusted()
	h.identity = id

	lost := id.Distrusted()
	if lost && !wasLost {
		h.log.Error(h.lostReasonLocked())
	}

	for _, s := range h.sessions {
		switch {
		case s.state.hold == holdStoreLost:
			s.dismissLocked("the store's standing has changed", 0)
		case lost && !s.vouchesLocked():
			s.dismissLocked(h.lostReasonLocked(), 0)
		case s.state.hold == holdOtherStore && !lost:
			s.resumeLocked()
		}
	}

	select {
	case h.identityChanged <- struct{}{}:
	default:
	}
}

// lostReasonLocked explains why nodes get nothing from a store that is distrusted.
func (h *Hub) lostReasonLocked() string {
	if h.identity.Unexpected {
		return "the control plane has used another store: " + store.UnexpectedAdvice
	}
	if h.identity.Goal != 0 {
		return "the control plane's store stands in for a lost one, and lacks what other data planes serve: write that, run `restore`, or run `nodes release --force` to serve it as it is"
	}
	return "the control plane's store stands in for a lost one: " + store.LostAdvice
}

// servesOtherStore reports whether a node at position p has entities of another store than head's.
func servesOtherStore(p, head store.Position) bool {
	return p.HasEntities() && p.Lineage != head.Lineage
}

// ServesOtherStore reports whether the node serves entities of another store.
func (s *Session) ServesOtherStore() bool {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	return servesOtherStore(s.served.position, s.hub.head)
}

// vouchesLocked reports whether the node, by moving from its position to this store, would show that the store
// lacks nothing. A lost store is offered only to such nodes.
func (s *Session) vouchesLocked() bool {
	h := s.hub
	serves := s.served.position
	if h.identity.Unexpected || !servesOtherStore(serves, h.head) {
		return false
	}
	if h.identity.Standing != store.Lost {
		return true
	}
	replaces := h.identity.Replaces
	stray := len(replaces) > 0 && replaces[0] != serves.Lineage && h.nodes.IsServed(replaces[0])
	return !stray && !h.nodes.RefusedAfter(serves)
}

// adopts reports whether an acknowledgment of p shows that the store lacks nothing of the node's last one.
func (s *Session) adopts(p store.Position) (lineage string, adopts bool) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	return s.served.position.Lineage, s.awaitsLocked(p) && s.vouchesLocked()
}

// refusalHold returns the hold for a node that serves one position and has rejected another.
func refusalHold(serves, rejected store.Position, why []heldback.Refusal) hold {
	if slices.ContainsFunc(why, heldback.Refusal.IsAboutStore) || servesOtherStore(serves, rejected) {
		return holdOtherStore
	}
	return holdRejected
}

// showsLoss reports whether a node's refusal shows that this store may be a replacement for the node's own, lost store.
// The refusal of a store that the node has left does not show that.
func showsLoss(serves, rejected store.Position, why []heldback.Refusal) bool {
	left := slices.ContainsFunc(why, func(r heldback.Refusal) bool { return r.Field == heldback.FieldFormerStore })
	return !left && refusalHold(serves, rejected, why) == holdOtherStore
}

// observeStanding tells the keeper what the nodes serve.
func (h *Hub) observeStanding() {
	if h.keeper.Refresh().Standing >= store.InUse {
		return
	}
	fleet := standing.Fleet{ServesRoutes: h.nodes.ServesRoutes(), ServesOtherStore: h.nodes.ServesOtherStore()}
	if err := h.keeper.Observe(h.o.Now(), fleet); err != nil {
		h.log.Warn("cannot update the store's standing", "error", err)
	}
}

// originOf returns the node's position, and whether an update from there to p awaits its acknowledgment.
func (s *Session) originOf(p store.Position) (from store.Position, awaited bool) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	return s.served.position, s.awaitsLocked(p)
}

// isFollowed reports whether a connected node serves this store.
func (h *Hub) isFollowed() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.nodes.IsServed(h.head.Lineage)
}

// retryUnlessKept takes the result of a report to the keeper. After an error, the node reconnects and is asked again.
func (s *Session) retryUnlessKept(err error) {
	if err != nil {
		s.hub.mu.Lock()
		defer s.hub.mu.Unlock()
		s.dismissLocked(err.Error(), nodelist.BeatInterval)
	}
}
