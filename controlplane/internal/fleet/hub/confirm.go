package hub

import (
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// confirmationWindow is how long after a confirmation the nodes that reach this control plane still count. Nodes of a
// lost store retry at least every 15 s.
const confirmationWindow = time.Minute

// Confirm is called after an operator has confirmed the store through this control plane, by a write that ended at
// position p. It makes that hold for the stores whose nodes are connected, or connect soon. It returns the
// position that those nodes follow.
func (h *Hub) Confirm(p store.Position) store.Position {
	extended, err := h.keeper.Extend(h.openConfirmation())
	if err != nil {
		h.log.Error("data planes of another store may keep refusing this one; repeat the confirmation", "error", err)
	}
	if extended == (store.Position{}) {
		return p
	}
	return extended
}

// openConfirmation starts the confirmationWindow, and returns the lineages of the stores that a confirmation replaces now.
func (h *Hub) openConfirmation() (lineages []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.confirmsUntil = h.o.Now().Add(confirmationWindow)
	// While nodes serve this store, the write may be their routine deployment, and another control plane may be
	// here only by a mistake in its store_url.
	if !h.nodes.IsServed(h.head.Lineage) {
		lineages = h.nodes.OtherStores()
	}
	for _, s := range h.sessions {
		if servesOtherStore(s.served.position, h.head) {
			lineages = append(lineages, s.served.position.Lineage)
		}
	}
	return lineages
}

// joinConfirmation makes a recent confirmation hold for the store of a node that has just connected.
func (s *Session) joinConfirmation() error {
	h := s.hub
	h.mu.Lock()
	serves := s.served.position
	due := h.o.Now().Before(h.confirmsUntil) && servesOtherStore(serves, h.head)
	h.mu.Unlock()
	if !due {
		return nil
	}
	_, err := h.keeper.Extend([]string{serves.Lineage})
	return err
}
