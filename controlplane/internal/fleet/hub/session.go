package hub

import (
	"cmp"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Hello is a node's first message.
type Hello struct {
	NodeID, BootID, Hostname, Version, IP string
	Labels                                map[string]string
	Position                              store.Position
	Source                                string
	CertExpiry                            time.Time
	// Joined means that the node has its own certificate, obtained with a join token.
	Joined bool
	// Form is the set of message encodings that the node supports.
	// Repair means that the node can list its entity hashes for a repair.
	// Manifest means that it can resume a snapshot.
	Form             snapshot.Form
	Repair, Manifest bool
	// ComparesStores means that the node takes another store's snapshot only if that is confirmed or lacks nothing
	// that it serves. Nodes up to 0.5.0 compare only the number of entities.
	ComparesStores bool
	// Refused is the position that the node last rejected, and Refusals are the errors.
	Refused  store.Position
	Refusals []heldback.Refusal
	// HeldBack lists the entities that the node cannot build at Position. The hub takes ownership of
	// it.
	HeldBack *heldback.List
	// Ahead is set if the node's revision is ahead of the store's; see CatchUp.
	Ahead bool
	Build skew.Build
	// InProcess is set for the data plane of this process, which decides on its own readiness.
	InProcess bool
}

// Session errors. Connect returns ErrStopping and ErrDuplicate.
var (
	ErrStopping  = errors.New("control plane is shutting down")
	ErrDuplicate = errors.New("too many processes with this node id are connected: give each its own node_id")
	// ErrClosed is returned by Next after Close.
	ErrClosed = errors.New("the session is closed")
)

// Session is one node's connection. One goroutine calls Greet, Next and Sent; another calls the
// remaining methods.
type Session struct {
	hub        *Hub
	node       *node
	nodeID     string
	process    string
	connection int64         // see Row.Connection
	signal     chan struct{} // capacity 1
	created    time.Time
	form       snapshot.Form
	repair     bool
	manifest   bool
	compares   bool // see Hello.ComparesStores
	lacks      skew.Lacks
	inProcess  bool
	// wasDismissed lets Ended work without the lock.
	wasDismissed atomic.Bool
	drained      bool // used only by Next: nothing more was due when it last returned

	// The remaining fields are guarded by hub.mu. Only state.go changes the first two.
	state        state
	served       served
	greetingHead store.Position // the head position sent in the greeting; see encodingFormLocked
	reduced      store.Position // of the last reduced snapshot
	round        uint64         // the last distribution round that included the session
	commands     []*Command
	pending      map[uint64]*Command
	purged       map[string]bool // IDs of the purges that the node has done beyond its mark
	replaying    bool            // a missed purge awaits the node's reply
}

// Connect creates a node's session. A node that reconnects before its old connection has timed out
// replaces that session. A second process with the same node ID is listed under a derived ID as a
// clone, or gets ErrDuplicate if there are too many clones.
func (h *Hub) Connect(hello Hello) (*Session, error) {
	h.followPurges()
	h.keeper.Refresh()
	var lacks skew.Lacks
	if h.o.Skew != nil {
		var err error
		if lacks, err = h.o.Skew.Compare(hello.Build); err != nil {
			return nil, err
		}
	}
	if hello.HeldBack != nil || len(lacks) > 0 {
		t := h.connectTransition(&hello)
		hello.HeldBack = h.causes.Complete(hello.HeldBack, lacks, t)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopping {
		return nil, ErrStopping
	}
	now := h.o.Now()
	id, previous := h.assignIDLocked(&hello, now)
	if id == "" {
		h.log.Warn("too many processes use one node id", "node_id", hello.NodeID, "hostname", hello.Hostname, "ip", hello.IP)
		return nil, ErrDuplicate
	}
	if previous != nil && previous.ID != id {
		if previous.session != nil {
			previous.session.dismissLocked("the node has reconnected", 0)
		}
		h.removeNodeEverywhereLocked(previous)
	}
	n := h.nodes[id]
	if n == nil {
		n = &node{Row: Row{ID: id, CreatedAt: now}, number: h.ledger.AllocNumber()}
		h.nodes[id] = n
	}
	if id != hello.NodeID {
		n.DuplicateOf = hello.NodeID
		h.log.Warn("duplicate node id", "node_id", hello.NodeID, "hostname", hello.Hostname, "ip", hello.IP, "listed_as", id)
	}
	if n.bootID != "" && n.bootID != hello.BootID {
		if n.isOnline() { // the old process went silent
			h.markLostLocked(n)
		}
		n.CrashedAt = cmp.Or(n.LostAt, n.CrashedAt)
	}
	n.LostAt = 0
	if old := n.session; old != nil {
		old.dismissLocked("the node has reconnected", 0)
		h.leaveRoundLocked(old)
	}
	if n.isOnline() {
		h.ledger.RecordApplied(n.number, n.Position, hello.Position, hello.HeldBack, now) // the acknowledgment may have been lost
	}
	n.carryOverStateLocked(&hello)
	n.resumeStallTimer(&hello, now)
	n.heldBack = hello.HeldBack
	n.Lacks = lacks
	n.Compared = true
	h.setRemoteLocked(n, nil)
	n.ControlPlane, n.Connection = h.o.ControlPlane, max(now.UnixNano(), n.Connection+1)
	h.markChangedLocked(n, stateChanged)
	s := &Session{
		hub: h, node: n, nodeID: id, process: hello.NodeID + "/" + hello.BootID, signal: make(chan struct{}, 1), pending: map[uint64]*Command{}, created: now,
		form: hello.Form, repair: hello.Repair, manifest: hello.Manifest, connection: n.Connection, greetingHead: h.head,
		compares: hello.ComparesStores, lacks: lacks, inProcess: hello.InProcess,
	}
	if n.session == nil {
		h.connected++
	}
	if n.bootID != hello.BootID {
		n.bootID, n.report.Draining = hello.BootID, false // the previous process was the one draining
		n.report.CacheError = ""
	}
	n.session, n.Departed, n.Reconnecting = s, false, false
	n.Hostname, n.IP, n.Version, n.Labels = hello.Hostname, hello.IP, hello.Version, hello.Labels
	n.Position, n.Persisted, n.Source = hello.Position, store.Position{}, hello.Source
	n.CertExpiry, n.Joined, n.LastSeen, n.Reason, n.RefusedAt, n.Refusals, n.LeftOut = hello.CertExpiry, hello.Joined, now, "", nil, nil, nil
	if hello.Refused != (store.Position{}) {
		n.RefusedAt, n.Refusals = &hello.Refused, hello.Refusals
	}
	s.beginLocked(&hello)
	h.resumeMarkLocked(n, &hello)
	s.replayPurgesLocked()
	h.dirty = true
	h.wakeWaitersLocked()
	s.wake()
	h.log.Info("node connected", "node_id", n.ID, "hostname", n.Hostname, "ip", n.IP, "version", n.Version, "revision", n.Position.Revision)
	return s, nil
}

// carryOverStateLocked keeps the Forked and damaged flags if a node reconnects with the same revision. A
// changed root hash also sets damaged, because that is the only way in which older nodes report
// corruption found while disconnected.
func (n *node) carryOverStateLocked(hello *Hello) {
	same := store.SameHistory(n.Position, hello.Position) && n.Position.Revision == hello.Position.Revision
	n.Forked = hello.Ahead || same && n.Forked
	n.damaged = same && n.bootID == hello.BootID && (n.damaged || n.Position != hello.Position)
}

// connectTransition returns how a connecting node reached its position, as far as that is known.
func (h *Hub) connectTransition(hello *Hello) *heldback.Transition {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := &heldback.Transition{To: hello.Position}
	id, _ := h.assignIDLocked(hello, h.o.Now())
	if n := h.nodes[id]; n != nil {
		t.From, t.HeldBefore = n.Position, n.heldBack
	}
	if h.staged.Includes(id) && hello.Position == h.staged.Position {
		t.Rollout = h.staged.Overlay
	}
	return t
}

// BeatInterval is the heartbeat interval in both directions. Three missed heartbeats end a session.
const BeatInterval = 5 * time.Second

// Close ends the session when its stream closes. A reason of io.EOF means that the node shut down
// cleanly, so writes do not wait for it.
func (s *Session) Close(reason error) {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	expected := s.endedLocked()
	s.closeLocked()
	for id, c := range s.pending {
		delete(s.pending, id)
		c.complete(nil, errors.New("the node has disconnected"))
	}
	for _, c := range s.commands {
		c.complete(nil, errors.New("the node has disconnected"))
	}
	s.commands = nil
	h.leaveRoundLocked(s)
	if s.node.session != s {
		return
	}
	s.node.session, s.node.report.Waiting = nil, nil
	s.node.Departed = s.node.Departed || errors.Is(reason, io.EOF)
	s.node.Reconnecting = h.stopping && !s.node.Departed // expect the node to reconnect after this control plane restarts
	if !expected {
		h.markLostLocked(s.node)
	}
	h.connected--
	h.markChangedLocked(s.node, stateChanged)
	h.ledger.RecordDisconnect(s.node.number)
	s.node.LastSeen = h.o.Now()
	if h.disconnects++; h.disconnects > maxShortLived {
		h.purgeLocked()
	}
	h.dirty = true
	h.wakeWaitersLocked()
	h.log.Info("node disconnected", "node_id", s.node.ID, "hostname", s.node.Hostname, "reason", reason)
}

// markLostLocked records an unexpected disconnect. Evicted, stopped and draining nodes are exempt.
func (h *Hub) markLostLocked(n *node) {
	if !n.Departed && !n.report.Draining {
		n.LostAt = h.head.Revision
	}
}

func (s *Session) wake() {
	select {
	case s.signal <- struct{}{}:
	default:
	}
}

// Ended reports whether the hub has ended the session. The node's messages are then ignored, and only
// the Goodbye remains to be sent.
func (s *Session) Ended() bool { return s.wasDismissed.Load() }
