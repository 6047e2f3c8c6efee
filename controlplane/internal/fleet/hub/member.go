package hub

import (
	"context"
	"errors"
	"time"
)

// Errors returned by operations on a single node.
var (
	ErrUnknown      = errors.New("node not found")
	ErrNotConnected = errors.New("the node is not connected")
)

// Online reports whether a node is connected to any control plane.
func (h *Hub) Online(id string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := h.nodes[id]
	return n != nil && n.isOnline()
}

// Known reports whether a node is listed.
func (h *Hub) Known(id string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.nodes[id] != nil
}

// Renewed records the expiry of a node's new certificate. Its current stream continues with the old
// one.
func (h *Hub) Renewed(ctx context.Context, id string, expires time.Time) {
	h.handleRenewal("", renewal{id, expires})
	if h.o.Cluster.Shared() { // the node may be connected to another control plane
		if err := h.o.Cluster.Publish(ctx, topicRenewed, renewal{id, expires}); err != nil {
			h.log.Debug("could not publish a renewal", "node_id", id, "error", err)
		}
	}
}

const topicRenewed = "nodes.renewed"

type renewal struct {
	ID      string    `json:"id"`
	Expires time.Time `json:"expires"`
}

func (h *Hub) handleRenewal(_ string, r renewal) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := h.nodes[r.ID]; n != nil {
		n.CertExpiry = r.Expires
		h.dirty = true
	}
}

// Evict ends the sessions of a node and its clones with the given reason. retry is how long they should
// wait before reconnecting. Writes no longer wait for them.
func (h *Hub) Evict(id, reason string, retry time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.evictLocked(id, reason, retry)
	for i := range maxClones {
		h.evictLocked(cloneID(id, i), reason, retry)
	}
}

func (h *Hub) evictLocked(id, reason string, retry time.Duration) {
	n := h.nodes[id]
	if n == nil {
		return
	}
	n.Departed = true
	h.dirty = true
	if n.session != nil && !n.session.endedLocked() {
		h.log.Warn("closing the node's session", "node_id", id, "hostname", n.Hostname, "reason", reason)
		n.session.dismissLocked(reason, retry)
		h.ledger.RecordDisconnect(n.number)
	}
	h.wakeWaitersLocked()
}

// Remove removes a disconnected node from the list and reports whether it did.
func (h *Hub) Remove(id string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := h.nodes[id]
	if n == nil || n.session != nil && !n.session.endedLocked() {
		return false
	}
	h.removeNodeEverywhereLocked(n)
	h.wakeWaitersLocked()
	return true
}

// removeLocalNodeLocked removes a node from the local list and detaches its session, if any.
func (h *Hub) removeLocalNodeLocked(n *node) {
	if n.session != nil {
		n.session = nil
		h.connected--
	}
	h.setRemoteLocked(n, nil)
	delete(h.nodes, n.ID)
	h.ledger.RemoveNode(n.number)
	h.dirty = true
}
