package nodelist

import (
	"cmp"
	"strconv"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/shared/base/uuids"
)

// A clone is a process that claims the node ID of another connected process. While both are connected
// it is listed under a derived ID, so it follows the configuration like any other node.

// maxClones bounds the clones of one node id.
const maxClones = 128

// cloneID derives the ID of a node's nth clone. All control planes derive the same ID.
func cloneID(id string, number int) string {
	return uuids.V5(uuid.Nil(), []byte(id+"/"+strconv.Itoa(number))).String()
}

// assignIDLocked returns the ID under which to list a connecting process, or "" if there are too many
// clones. previous is the node under which the process is already listed as a clone, if any.
func (l *List) assignIDLocked(p *Process, now time.Time) (id string, previous *Node) {
	original := l.nodes[p.NodeID]
	if original != nil && original.bootID == p.BootID {
		return p.NodeID, nil
	}

	for i := range maxClones {
		candidate := cloneID(p.NodeID, i)
		n := l.nodes[candidate]
		if n != nil && n.bootID == p.BootID {
			id = candidate
			previous = n
			break
		}
		if id == "" && !n.isAlive(now) {
			id = candidate
		}
	}

	if (previous == nil && !original.isAlive(now)) || l.isIDVacantLocked(p.NodeID) {
		id = p.NodeID
	}
	return id, previous
}

// isAlive reports whether the node is connected and has sent a message recently. n may be nil.
func (n *Node) isAlive(now time.Time) bool {
	return n != nil && n.isOnline() && now.Sub(n.LastSeen) < 2*BeatInterval
}

// isIDVacantLocked reports whether a node ID is free for another process: its last process is gone and is
// not about to reconnect.
func (l *List) isIDVacantLocked(id string) bool {
	n := l.nodes[id]
	if n == nil {
		return true
	}
	if n.isOnline() {
		return false
	}
	return n.Departed || l.graceLeftLocked(n) <= 0
}

// reconcileClonesLocked drops clones (processes with a duplicate node ID) that are gone. When the
// original ID has become free, it makes one clone reconnect to take it. This is how a restarted process
// replaces one whose connection had not yet timed out.
func (l *List) reconcileClonesLocked() {
	offered := map[string]bool{}
	for _, n := range l.nodes {
		if n.DuplicateOf == "" {
			continue
		}
		switch {
		case l.isIDVacantLocked(n.ID):
			l.removeLocalNodeLocked(n)
		case n.conn != nil && !offered[n.DuplicateOf] && l.isIDVacantLocked(n.DuplicateOf):
			offered[n.DuplicateOf] = true
			n.dismiss("the node id is no longer used by another process", 0)
		}
	}
}

// StatedID returns the node ID claimed by the process that is listed under id. The result differs from
// id only for a clone, a process with a duplicate node ID.
func (l *List) StatedID(id string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := l.nodes[id]; n != nil {
		return cmp.Or(n.DuplicateOf, id)
	}
	return id
}
