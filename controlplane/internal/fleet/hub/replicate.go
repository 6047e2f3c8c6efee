package hub

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Each control plane publishes the state of the nodes connected to it, and keeps the others' nodes
// in its own list. Listing and waiting therefore work on all nodes without a call to a peer.
const (
	topicNodes = "nodes"
	topicSync  = "nodes.sync"
	// publishPause lets changes accumulate between two updates.
	publishPause = 2 * time.Millisecond
	// resyncInterval is how often the state of all connected nodes is published, which repairs lost
	// updates. With more than resyncNodes nodes, the interval grows in proportion.
	resyncInterval = 5 * time.Second
	resyncNodes    = 1000
)

// nodesUpdate is the message that a control plane publishes about its nodes.
type nodesUpdate struct {
	Nodes []nodeState `json:"nodes,omitempty"`
	// Complete is set if Nodes lists every node that is connected to the sender.
	Complete bool `json:"complete,omitempty"`
	// Applied lists the nodes whose only change is a new position. This is the most frequent change, so
	// it has a compact encoding.
	Applied []appliedNodes `json:"applied,omitempty"`
	// Removed maps removed nodes to their last Row.Connection.
	Removed map[string]int64 `json:"removed,omitempty"`
	// Resync asks the receivers to publish their full state.
	Resync bool `json:"resync,omitempty"`
}

type nodeState struct {
	Row    Row               `json:"row"`
	Report nodereport.Report `json:"facts"`
	Boot   string            `json:"boot"`
	// Silence is the time since Row.LastSeen. A duration is sent because the clocks of control planes
	// may differ.
	Silence   time.Duration  `json:"silence"`
	Connected bool           `json:"connected,omitempty"`
	Known     bool           `json:"known,omitempty"`
	Held      bool           `json:"held,omitempty"`
	Departed  bool           `json:"parted,omitempty"`
	HeldBack  *heldback.List `json:"held_back,omitempty"`
	// SinceProgress is the time since node.lastProgressAt.
	SinceProgress time.Duration `json:"since_progress,omitempty"`
}

type appliedNodes struct {
	Position store.Position `json:"position"`
	// ApplyTimes maps each node's ID to the time that it took to apply Position.
	ApplyTimes map[string]time.Duration `json:"apply_times"`
}

// changeKind says how much of a node's state must be published.
type changeKind uint8

const (
	positionChanged changeKind = iota + 1
	stateChanged
)

// outbox records what the next published update must contain. Hub.mu guards it.
type outbox struct {
	changed map[*node]changeKind
	removed map[string]int64
	// sendConnected makes the update include all connected nodes.
	// sendDisconnected makes it include the disconnected nodes too.
	sendConnected, sendDisconnected bool
	resync                          bool
}

func (h *Hub) subscribe() {
	c := h.o.Cluster
	h.publishSoon = make(chan struct{}, 1)
	h.outbox = outbox{changed: map[*node]changeKind{}, removed: map[string]int64{}}
	c.OnPeer(h.handlePeerChange)
	cluster.Subscribe(c, topicNodes, h.mergeUpdate)
	cluster.Subscribe(c, topicRenewed, h.handleRenewal)
	cluster.Serve(c, topicSync, func(ctx context.Context, _ struct{}) struct{} {
		h.mu.Lock()
		h.outbox.sendConnected, h.outbox.sendDisconnected = true, true
		h.mu.Unlock()
		h.publish(ctx) // the caller receives this update before the response
		return struct{}{}
	})
}

// Bootstrap fetches the nodes of the other control planes, so that the first request sees them.
func (h *Hub) Bootstrap(ctx context.Context) {
	var work sync.WaitGroup
	for _, peer := range h.o.Cluster.Peers() {
		work.Go(func() {
			if err := h.o.Cluster.Call(ctx, peer, topicSync, struct{}{}, &struct{}{}); err != nil {
				h.log.Debug("a control plane did not send its nodes", "instance_id", peer, "error", err)
			}
		})
	}
	work.Wait()
}

// markChangedLocked queues a node's change for publication to the other control planes.
func (h *Hub) markChangedLocked(n *node, c changeKind) {
	if h.o.Cluster.Shared() {
		h.outbox.changed[n] = max(h.outbox.changed[n], c)
		h.wakePublisher()
	}
}

// removeNodeEverywhereLocked drops a node here and on the other control planes.
func (h *Hub) removeNodeEverywhereLocked(n *node) {
	h.removeLocalNodeLocked(n)
	if h.o.Cluster.Shared() {
		h.outbox.removed[n.ID] = n.Connection
		h.wakePublisher()
	}
}

func (h *Hub) wakePublisher() {
	select {
	case h.publishSoon <- struct{}{}:
	default:
	}
}

// replicate publishes changes until ctx is done.
func (h *Hub) replicate(ctx context.Context) {
	resync := time.NewTimer(resyncInterval)
	defer resync.Stop()
	for {
		select {
		case <-ctx.Done():
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
			defer cancel()
			h.publish(ctx)
			return
		case <-h.publishSoon:
		case <-resync.C:
			h.mu.Lock()
			h.outbox.sendConnected = true
			resync.Reset(resyncInterval * time.Duration(max(1, h.connected/resyncNodes)))
			h.mu.Unlock()
		}
		if !h.publish(ctx) {
			resync.Reset(time.Second)
		}
		time.Sleep(publishPause)
	}
}

// publish sends the outbox and reports whether it succeeded. After a failure, the next update carries
// the full state.
func (h *Hub) publish(ctx context.Context) bool {
	h.publishMu.Lock()
	defer h.publishMu.Unlock()
	u := h.takeUpdate()
	err := h.o.Cluster.Publish(ctx, topicNodes, u)
	if err != nil {
		h.log.Debug("could not publish the nodes", "error", err)
		h.mu.Lock()
		defer h.mu.Unlock()
		h.outbox.sendConnected, h.outbox.sendDisconnected, h.outbox.resync = true, true, true
		maps.Copy(h.outbox.removed, u.Removed)
	}
	return err == nil
}

func (h *Hub) takeUpdate() nodesUpdate {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := h.outbox
	h.outbox = outbox{changed: map[*node]changeKind{}, removed: map[string]int64{}}
	if out.sendConnected {
		for _, n := range h.nodes {
			if n.session != nil || out.sendDisconnected && !n.Reconnecting {
				out.changed[n] = stateChanged
			}
		}
	}
	u := nodesUpdate{Complete: out.sendConnected, Removed: out.removed, Resync: out.resync}
	for n, c := range out.changed {
		switch {
		case n.remote != nil || h.nodes[n.ID] != n:
		case c == positionChanged:
			i := slices.IndexFunc(u.Applied, func(a appliedNodes) bool { return a.Position == n.Position })
			if i < 0 {
				i, u.Applied = len(u.Applied), append(u.Applied, appliedNodes{n.Position, map[string]time.Duration{}})
			}
			u.Applied[i].ApplyTimes[n.ID] = n.ApplyTime
		default:
			u.Nodes = append(u.Nodes, nodeState{
				Row: n.Row, Report: n.report, Boot: n.bootID, Silence: h.o.Now().Sub(n.LastSeen),
				Connected: n.session != nil, Known: n.hasVerifiedPosition(), Held: n.isAheadOfStore(), Departed: n.Departed,
				HeldBack: n.heldBack, SinceProgress: h.o.Now().Sub(cmp.Or(h.lastProgressLocked(n), n.LastSeen)),
			})
		}
	}
	return u
}
