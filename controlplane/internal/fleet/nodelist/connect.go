package nodelist

import (
	"cmp"
	"errors"
	"io"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Process is a data plane process that connects. The fields that Row has too mean the same.
type Process struct {
	NodeID, BootID, Hostname, Version, IP string
	Labels                                map[string]string
	Position                              store.Position
	Source                                string
	CertExpiry                            time.Time
	Joined                                bool
	// Refused is the position that the process last rejected, or zero.
	Refused  store.Position
	Refusals []heldback.Refusal
	// HeldBack lists the entities that the process cannot build. The list takes ownership of it.
	HeldBack *heldback.List
	Lacks    skew.Lacks
	// Ahead means that Position has a revision that the store has not reached.
	Ahead bool
}

// ErrDuplicate refuses a process if its node ID has too many clones.
var ErrDuplicate = errors.New("too many processes with this node id are connected: give each its own node_id")

// ConnectLocked lists a process as connected through s. A node that reconnects before its old connection has
// timed out replaces that session. A second process with the same node ID is listed under a derived ID as a
// clone, or gets ErrDuplicate.
func (l *List) ConnectLocked(p *Process, s Session) (*Node, error) {
	now := l.o.Now()
	n, err := l.findOrAddLocked(p, now)
	if err != nil {
		return nil, err
	}
	if n.bootID != "" && n.bootID != p.BootID {
		if n.isOnline() { // the old process went silent
			l.markLostLocked(n)
		}
		n.CrashedAt = cmp.Or(n.LostAt, n.CrashedAt)
	}
	n.dismiss("the node has reconnected", 0)
	if n.isOnline() {
		l.ledger.RecordApplied(n.number, n.Position, p.Position, p.HeldBack, now) // the acknowledgment may have been lost
	}
	n.carryOverState(p)
	n.resumeStallTimer(p, now)
	n.describe(p, now)
	l.setRemoteLocked(n, nil)
	if n.session == nil {
		l.connected++
	}
	n.session = s
	n.ControlPlane = l.o.ControlPlane
	n.Connection = max(now.UnixNano(), n.Connection+1)
	n.Announce()
	l.log.Info("node connected", "node_id", n.ID, "hostname", n.Hostname, "ip", n.IP, "version", n.Version, "revision", n.Position.Revision)
	return n, nil
}

// findOrAddLocked returns the node under which to list a process.
func (l *List) findOrAddLocked(p *Process, now time.Time) (*Node, error) {
	id, previous := l.assignIDLocked(p, now)
	if id == "" {
		l.log.Warn("too many processes use one node id", "node_id", p.NodeID, "hostname", p.Hostname, "ip", p.IP)
		return nil, ErrDuplicate
	}
	if previous != nil && previous.ID != id {
		previous.dismiss("the node has reconnected", 0)
		l.removeNodeEverywhereLocked(previous)
	}
	n := l.nodes[id]
	if n == nil {
		n = l.addLocked(Row{ID: id, CreatedAt: now})
	}
	if id != p.NodeID {
		n.DuplicateOf = p.NodeID
		l.log.Warn("duplicate node id", "node_id", p.NodeID, "hostname", p.Hostname, "ip", p.IP, "listed_as", id)
	}
	return n, nil
}

// carryOverState keeps the Forked and damaged flags if a node reconnects with the same revision. A
// changed root hash also sets damaged, because that is the only way in which older nodes report
// corruption found while disconnected.
func (n *Node) carryOverState(p *Process) {
	same := store.SameHistory(n.Position, p.Position) && n.Position.Revision == p.Position.Revision
	n.Forked = p.Ahead || same && n.Forked
	n.damaged = same && n.bootID == p.BootID && (n.damaged || n.Position != p.Position)
}

// describe replaces what the list knew of a node with what its process says.
func (n *Node) describe(p *Process, now time.Time) {
	if n.bootID != p.BootID { // the report is that of the previous process
		n.bootID = p.BootID
		n.report.Draining = false
		n.report.CacheError = ""
	}
	n.Hostname = p.Hostname
	n.IP = p.IP
	n.Version = p.Version
	n.Labels = p.Labels
	n.CertExpiry = p.CertExpiry
	n.Joined = p.Joined
	n.Lacks = p.Lacks
	n.Compared = true

	n.Position = p.Position
	n.Persisted = store.Position{}
	n.Source = p.Source
	n.heldBack = p.HeldBack
	n.LeftOut = nil
	n.clearRefusal()
	if p.Refused != (store.Position{}) && p.Refused.Lineage == n.list.head.Lineage {
		n.RefusedAt = new(p.Refused)
		n.Refusals = p.Refusals
	}

	n.LastSeen = now
	n.LostAt = 0
	n.Departed = false
	n.Reconnecting = false
}

// TransitionOf returns how a connecting process reached its position, as far as that is known.
func (l *List) TransitionOf(p *Process) *heldback.Transition {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := &heldback.Transition{To: p.Position}
	id, _ := l.assignIDLocked(p, l.o.Now())
	if n := l.nodes[id]; n != nil {
		t.From, t.HeldBefore = n.Position, n.heldBack
	}
	if l.staged.Includes(id) && p.Position == l.staged.Position {
		t.Rollout = l.staged.Overlay
	}
	return t
}

// Disconnect says how a session ended.
type Disconnect struct {
	// Reason is io.EOF if the node shut down cleanly, so that writes do not wait for it.
	Reason error
	// Dismissed means that the control plane ended the session.
	Dismissed bool
	// Stopping means that the control plane is shutting down, and expects the node back after its restart.
	Stopping bool
}

// Disconnect records the end of s, unless another session has replaced it.
func (n *Node) Disconnect(s Session, d Disconnect) {
	if n.session != s {
		return
	}
	l := n.list
	n.session = nil
	l.connected--
	n.report.Waiting = nil
	n.Departed = n.Departed || errors.Is(d.Reason, io.EOF)
	n.Reconnecting = d.Stopping && !n.Departed
	if !d.Dismissed {
		l.markLostLocked(n)
	}
	l.ledger.RecordDisconnect(n.number)
	n.MarkSeen()
	n.Announce()
	l.disconnects++
	if l.disconnects > maxShortLived {
		l.pruneLocked()
	}
	l.log.Info("node disconnected", "node_id", n.ID, "hostname", n.Hostname, "reason", d.Reason)
}

// markLostLocked records an unexpected disconnect. Evicted, stopped and draining nodes are exempt.
func (l *List) markLostLocked(n *Node) {
	if !n.Departed && !n.report.Draining {
		n.LostAt = l.head.Revision
	}
}
