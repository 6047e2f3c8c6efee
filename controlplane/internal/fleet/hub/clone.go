package hub

import (
	"cmp"
	"strconv"
	"time"

	"github.com/google/uuid"
)

// A clone is a process that claims the node ID of another connected process. While both are connected
// it is listed under a derived ID, so it follows the configuration like any other node.

// maxClones bounds the clones of one node id.
const maxClones = 128

// cloneID derives the ID of a node's nth clone. All control planes derive the same ID.
func cloneID(id string, number int) string {
	return uuid.NewSHA1(uuid.Nil, []byte(id+"/"+strconv.Itoa(number))).String()
}

// assignIDLocked returns the ID under which to list a connecting process, or "" if there are too many
// clones. previous is the node under which the process is already listed as a clone, if any.
func (h *Hub) assignIDLocked(hello *Hello, now time.Time) (id string, previous *node) {
	original := h.nodes[hello.NodeID]
	if original != nil && original.bootID == hello.BootID {
		return hello.NodeID, nil
	}
	for i := range maxClones {
		candidate := cloneID(hello.NodeID, i)
		n := h.nodes[candidate]
		if n != nil && n.bootID == hello.BootID {
			id, previous = candidate, n
			break
		}
		if id == "" && !n.isAlive(now) {
			id = candidate
		}
	}
	if previous == nil && !original.isAlive(now) || h.isIDVacantLocked(hello.NodeID) {
		id = hello.NodeID
	}
	return id, previous
}

// isAlive reports whether the node is connected and has sent a message recently. n may be nil.
func (n *node) isAlive(now time.Time) bool {
	return n != nil && n.isOnline() && now.Sub(n.LastSeen) < 2*BeatInterval
}

// isIDVacantLocked reports whether a node ID is free for another process: its last process is gone and is
// not about to reconnect.
func (h *Hub) isIDVacantLocked(id string) bool {
	n := h.nodes[id]
	return n == nil || !n.isOnline() && (n.Departed || h.graceLeftLocked(n) <= 0)
}

// reconcileClonesLocked drops clones (processes with a duplicate node ID) that are gone. When the
// original ID has become free, it makes one clone reconnect to take it. This is how a restarted process
// replaces one whose connection had not yet timed out.
func (h *Hub) reconcileClonesLocked() {
	offered := map[string]bool{}
	for _, n := range h.nodes {
		switch {
		case n.DuplicateOf == "":
		case h.isIDVacantLocked(n.ID):
			h.removeLocalNodeLocked(n)
		case n.session != nil && !offered[n.DuplicateOf] && h.isIDVacantLocked(n.DuplicateOf):
			offered[n.DuplicateOf] = true
			n.session.dismissLocked("the node id is no longer used by another process", 0)
		}
	}
}

// StatedID returns the node ID claimed by the process that is listed under id. The result differs from
// id only for a clone, a process with a duplicate node ID.
func (h *Hub) StatedID(id string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := h.nodes[id]; n != nil {
		return cmp.Or(n.DuplicateOf, id)
	}
	return id
}
