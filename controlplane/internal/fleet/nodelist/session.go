package nodelist

import "time"

// BeatInterval is the heartbeat interval in both directions. Three missed heartbeats end a session.
const BeatInterval = 5 * time.Second

// SessionStatus is the part of a session's state that the list shows.
type SessionStatus struct {
	// Verified means that the node's position is in this store's history.
	Verified bool
	// Forked is as in Row.
	Forked bool
	// Hold identifies why the node gets no updates, or is 0. The list only compares it with the last one.
	Hold uint8
	// Reason explains the hold, unless the node has given its own.
	Reason string
	// Ahead means that the node is held because it has writes that the store lacks.
	Ahead bool
	// Replaying means that the node has yet to do a cache purge that it missed.
	Replaying bool
	// InProcess is set for the data plane of this process.
	InProcess bool
}

// remoteSession is a node's session with another control plane.
type remoteSession struct {
	peer   string
	status SessionStatus
}

// status returns the status of the node's session with any control plane. It is zero without one.
func (n *Node) status() SessionStatus {
	switch {
	case n.conn != nil:
		return n.conn.status
	case n.remote != nil:
		return n.remote.status
	}
	return SessionStatus{}
}

// isOnline reports whether the node is connected to any control plane.
func (n *Node) isOnline() bool { return n.conn != nil || n.remote != nil }

// isActiveHere reports whether the node has a session with this control plane that has not ended.
func (n *Node) isActiveHere() bool { return n.conn != nil && !n.conn.ended }

func (n *Node) connectedTo(peer string) bool { return n.remote != nil && n.remote.peer == peer }

// dismissal is a session that the list has ended, and that the hub has yet to hear of.
type dismissal struct {
	conn   *Connection
	reason string
	retry  time.Duration
}

// dismiss ends the node's session with this control plane, if it has one. The caller must unlock the list with
// unlockAndDismiss.
func (n *Node) dismiss(reason string, retry time.Duration) {
	if !n.isActiveHere() {
		return
	}
	n.conn.endLocked()
	n.list.dismissals = append(n.list.dismissals, dismissal{conn: n.conn, reason: reason, retry: retry})
}

// unlockAndDismiss unlocks the list, and then tells the hub which sessions have ended.
func (l *List) unlockAndDismiss() {
	dismissals := l.dismissals
	l.dismissals = nil
	l.mu.Unlock()
	for _, d := range dismissals {
		d.conn.dismiss(d.reason, d.retry)
	}
}

// Connected returns how many nodes are connected to any control plane.
func (l *List) Connected() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.connected + l.remote
}

// ProcessName identifies one process of a node.
func ProcessName(nodeID, bootID string) string { return nodeID + "/" + bootID }

// ConnectedProcesses returns the ProcessName of each node that is connected to any control plane.
func (l *List) ConnectedProcesses() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var processes []string
	for id, n := range l.nodes {
		if n.isOnline() {
			processes = append(processes, ProcessName(id, n.bootID))
		}
	}
	return processes
}

// ConnectedHere returns how many nodes are connected to this control plane.
func (l *List) ConnectedHere() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.connected
}

// PeerOf returns the other control plane that a node is connected to, or "".
func (l *List) PeerOf(id string) (peer string, listed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.nodes[id]
	if n == nil || n.remote == nil {
		return "", n != nil
	}
	return n.remote.peer, true
}

// HostnamesAt returns the hostnames of the nodes that are connected to another control plane, by node ID.
func (l *List) HostnamesAt(peer string) map[string]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	hostnames := map[string]string{}
	for id, n := range l.nodes {
		if n.connectedTo(peer) {
			hostnames[id] = n.Hostname
		}
	}
	return hostnames
}
