package nodelist

import (
	"slices"
	"time"
)

func (l *List) setRemoteLocked(n *Node, r *remoteSession) {
	if n.remote != nil {
		l.remote--
	}
	n.remote = r
	if r != nil {
		l.remote++
	}
}

func (l *List) handlePeerChange(peer string, up bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if up {
		l.outbox.sendConnected = true
		l.outbox.sendDisconnected = true
		l.outbox.resync = true
		l.wakePublisher()
		return
	}
	l.disconnectLocked(peer, nil)
	l.wakeWaitersLocked()
}

// disconnectLocked marks a peer's nodes as disconnected, except those in keep.
func (l *List) disconnectLocked(peer string, keep map[string]bool) {
	for id, n := range l.nodes {
		if n.connectedTo(peer) && !keep[id] {
			l.setRemoteLocked(n, nil)
			l.propagation.RecordDisconnect(n.number)
			n.LastSeen = l.o.Now()
			n.report.Waiting = nil
			l.dirty = true
		}
	}
}

// mergeUpdate applies another control plane's update to the node list.
func (l *List) mergeUpdate(peer string, u nodesUpdate) {
	if !slices.Contains(l.o.Cluster.Peers(), peer) {
		return // a stale update from a peer that is now down
	}

	l.mu.Lock()
	defer l.unlockAndDismiss()
	now := l.o.Now()
	for id, connection := range u.Removed {
		if n := l.nodes[id]; n != nil && n.Connection <= connection {
			n.dismiss("the node was forgotten", 0)
			l.removeNodeEverywhereLocked(n) // republish the removal, as one of our updates may have listed the node again
		}
	}

	connected := make(map[string]bool, len(u.Nodes))
	for i := range u.Nodes {
		connected[u.Nodes[i].Row.ID] = u.Nodes[i].Connected
		l.mergeNodeLocked(peer, &u.Nodes[i], now)
	}
	if u.Complete {
		l.disconnectLocked(peer, connected)
	}

	for _, a := range u.Applied {
		for id, took := range a.ApplyTimes {
			if n := l.nodes[id]; n != nil && n.connectedTo(peer) {
				n.LastSeen = now
				n.remote.status.Verified = true
				n.moveTo(a.Position, took, nil)
			}
		}
	}

	if u.Resync {
		l.outbox.sendConnected = true
		l.outbox.sendDisconnected = true
		l.wakePublisher()
	}
	l.wakeWaitersLocked()
}

func (l *List) mergeNodeLocked(peer string, s *nodeState, now time.Time) {
	n := l.nodes[s.Row.ID]
	switch {
	case n == nil:
		n = l.addLocked(Row{ID: s.Row.ID})
	case !s.supersedes(n, peer):
		return
	}

	if n.conn != nil {
		n.dismiss("the node has connected to another control plane", 0)
		n.conn = nil
		l.connected--
	}
	if n.Position != s.Row.Position && s.Known {
		l.propagation.RecordApplied(n.number, n.Position, s.Row.Position, s.HeldBack, now)
	}
	if at := s.Row.RefusedAt; at != nil && n.remote != nil {
		alreadyKnown := n.RefusedAt != nil && *n.RefusedAt == *at
		if !alreadyKnown {
			l.propagation.RecordRejected(n.number, s.Row.Position, *at, s.Row.Refusals, now)
		}
	}

	n.Row = s.Row
	n.report = s.Report
	n.bootID = s.Boot
	n.Departed = s.Departed
	n.LastSeen = now.Add(-s.Silence)
	n.Reconnecting = false
	n.heldBack = s.HeldBack
	n.lastProgressAt = now.Add(-s.SinceProgress)

	if s.Connected {
		l.setRemoteLocked(n, &remoteSession{peer: peer, status: SessionStatus{Verified: s.Known, Ahead: s.Held}})
	} else {
		l.setRemoteLocked(n, nil)
		l.propagation.RecordDisconnect(n.number)
	}
}

// supersedes reports whether a peer's view of a node should replace ours. The node's latest connection
// wins, and only the control plane that holds a connection may declare it closed.
func (s *nodeState) supersedes(n *Node, peer string) bool {
	if !n.isOnline() {
		return s.Connected || s.Row.Connection >= n.Connection
	}
	return n.connectedTo(peer) || (s.Connected && s.Row.Connection > n.Connection)
}
