package hub

import (
	"context"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// remoteSession is a node's session with another control plane.
type remoteSession struct {
	peer     string
	verified bool // as in served
	held     bool // for holdWritesLost
}

// isOnline reports whether the node is connected to any control plane.
func (n *node) isOnline() bool { return n.session != nil || n.remote != nil }

// hasVerifiedPosition reports whether the node is connected and its position is in this store's history.
func (n *node) hasVerifiedPosition() bool {
	return n.session != nil && n.session.served.verified || n.remote != nil && n.remote.verified
}

// isAheadOfStore reports whether the node is connected and ahead of the store.
func (n *node) isAheadOfStore() bool {
	return n.session != nil && n.session.state.hold == holdWritesLost || n.remote != nil && n.remote.held
}

func (n *node) connectedTo(peer string) bool { return n.remote != nil && n.remote.peer == peer }

func (h *Hub) setRemoteLocked(n *node, r *remoteSession) {
	if n.remote != nil {
		h.remote--
	}
	if n.remote = r; r != nil {
		h.remote++
	}
}

// CatchUp refreshes the store if a node is ahead of it, which can happen when the node comes from
// another control plane. It reports whether the node's revision is still ahead afterwards.
func (h *Hub) CatchUp(ctx context.Context, nodePosition store.Position) (ahead bool) {
	if head, err := h.o.Store.Position(); err == nil && nodePosition.Generation <= head.Generation && nodePosition.Revision <= head.Revision {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	head, err := h.o.Store.Sync(ctx) // if Sync fails, the node gets no updates until the store has caught up
	return err == nil && store.SameHistory(nodePosition, head) && nodePosition.Revision > head.Revision
}

func (h *Hub) handlePeerChange(peer string, up bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if up {
		h.outbox.sendConnected, h.outbox.sendDisconnected, h.outbox.resync = true, true, true
		h.wakePublisher()
		return
	}
	h.disconnectLocked(peer, nil)
	h.wakeWaitersLocked()
}

// disconnectLocked marks a peer's nodes as disconnected, except those in keep.
func (h *Hub) disconnectLocked(peer string, keep map[string]bool) {
	for id, n := range h.nodes {
		if n.connectedTo(peer) && !keep[id] {
			h.setRemoteLocked(n, nil)
			h.ledger.RecordDisconnect(n.number)
			n.LastSeen, n.report.Waiting, h.dirty = h.o.Now(), nil, true
		}
	}
}

// mergeUpdate applies another control plane's update to the node list.
func (h *Hub) mergeUpdate(peer string, u nodesUpdate) {
	if !slices.Contains(h.o.Cluster.Peers(), peer) {
		return // a stale update from a peer that is now down
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.o.Now()
	for id, connection := range u.Removed {
		if n := h.nodes[id]; n != nil && n.Connection <= connection {
			if n.session != nil {
				n.session.dismissLocked("the node was forgotten", 0)
			}
			h.removeNodeEverywhereLocked(n) // republish the removal, as one of our updates may have listed the node again
		}
	}
	connected := make(map[string]bool, len(u.Nodes))
	for i := range u.Nodes {
		connected[u.Nodes[i].Row.ID] = u.Nodes[i].Connected
		h.mergeNodeLocked(peer, &u.Nodes[i], now)
	}
	if u.Complete {
		h.disconnectLocked(peer, connected)
	}
	for _, a := range u.Applied {
		for id, took := range a.ApplyTimes {
			if n := h.nodes[id]; n != nil && n.connectedTo(peer) {
				n.LastSeen, n.remote.verified = now, true
				h.markAppliedLocked(n, a.Position, took, nil)
			}
		}
	}
	if u.Resync {
		h.outbox.sendConnected, h.outbox.sendDisconnected = true, true
		h.wakePublisher()
	}
	h.wakeWaitersLocked()
}

func (h *Hub) mergeNodeLocked(peer string, s *nodeState, now time.Time) {
	n := h.nodes[s.Row.ID]
	switch {
	case n == nil:
		n = &node{number: h.ledger.AllocNumber()}
		h.nodes[s.Row.ID] = n
	case !s.supersedes(n, peer):
		return
	}
	if n.session != nil {
		n.session.dismissLocked("the node has connected to another control plane", 0)
		n.session = nil
		h.connected--
	}
	if n.Position != s.Row.Position && s.Known {
		h.ledger.RecordApplied(n.number, n.Position, s.Row.Position, s.HeldBack, now)
	}
	if at := s.Row.RefusedAt; at != nil && n.remote != nil && (n.RefusedAt == nil || *n.RefusedAt != *at) {
		h.ledger.RecordRejected(n.number, s.Row.Position, *at, s.Row.Refusals, now)
	}
	n.Row, n.report, n.bootID, n.Departed = s.Row, s.Report, s.Boot, s.Departed
	n.LastSeen, n.Reconnecting = now.Add(-s.Silence), false
	n.heldBack, n.lastProgressAt = s.HeldBack, now.Add(-s.SinceProgress)
	if s.Connected {
		h.setRemoteLocked(n, &remoteSession{peer: peer, verified: s.Known, held: s.Held})
	} else {
		h.setRemoteLocked(n, nil)
		h.ledger.RecordDisconnect(n.number)
	}
}

// supersedes reports whether a peer's view of a node should replace ours. The node's latest connection
// wins, and only the control plane that holds a connection may declare it closed.
func (s *nodeState) supersedes(n *node, peer string) bool {
	if !n.isOnline() {
		return s.Connected || s.Row.Connection >= n.Connection
	}
	return n.connectedTo(peer) || s.Connected && s.Row.Connection > n.Connection
}
