package nodelist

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
	// SinceProgress is the time since Node.lastProgressAt.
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

// outbox records what the next published update must contain. List.mu guards it.
type outbox struct {
	changed map[*Node]changeKind
	removed map[string]int64
	// sendConnected makes the update include all connected nodes.
	// sendDisconnected makes it include the disconnected nodes too.
	sendConnected, sendDisconnected bool
	resync                          bool
}

func (l *List) subscribe() {
	c := l.o.Cluster
	l.publishSoon = make(chan struct{}, 1)
	l.outbox = outbox{changed: map[*Node]changeKind{}, removed: map[string]int64{}}
	c.OnPeer(l.handlePeerChange)
	cluster.Subscribe(c, topicNodes, l.mergeUpdate)
	cluster.Subscribe(c, topicRenewed, l.handleRenewal)
	cluster.Serve(c, topicSync, func(ctx context.Context, _ struct{}) struct{} {
		l.mu.Lock()
		l.outbox.sendConnected = true
		l.outbox.sendDisconnected = true
		l.mu.Unlock()
		l.publish(ctx) // the caller receives this update before the response
		return struct{}{}
	})
}

// Bootstrap fetches the nodes of the other control planes, so that the first request sees them.
func (l *List) Bootstrap(ctx context.Context) {
	var work sync.WaitGroup
	for _, peer := range l.o.Cluster.Peers() {
		work.Go(func() {
			if err := l.o.Cluster.Call(ctx, peer, topicSync, struct{}{}, &struct{}{}); err != nil {
				l.log.Debug("a control plane did not send its nodes", "instance_id", peer, "error", err)
			}
		})
	}
	work.Wait()
}

// markChangedLocked queues a node's change for publication to the other control planes.
func (l *List) markChangedLocked(n *Node, c changeKind) {
	if l.o.Cluster.Shared() {
		l.outbox.changed[n] = max(l.outbox.changed[n], c)
		l.wakePublisher()
	}
}

// removeNodeEverywhereLocked drops a node here and on the other control planes.
func (l *List) removeNodeEverywhereLocked(n *Node) {
	l.removeLocalNodeLocked(n)
	if l.o.Cluster.Shared() {
		l.outbox.removed[n.ID] = n.Connection
		l.wakePublisher()
	}
}

func (l *List) wakePublisher() {
	select {
	case l.publishSoon <- struct{}{}:
	default:
	}
}

// replicate publishes changes until ctx is done.
func (l *List) replicate(ctx context.Context) {
	resync := time.NewTimer(resyncInterval)
	defer resync.Stop()

	for {
		select {
		case <-ctx.Done():
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
			defer cancel()
			l.publish(ctx)
			return
		case <-l.publishSoon:
		case <-resync.C:
			l.mu.Lock()
			l.outbox.sendConnected = true
			resync.Reset(resyncInterval * time.Duration(max(1, l.connected/resyncNodes)))
			l.mu.Unlock()
		}

		if !l.publish(ctx) {
			resync.Reset(time.Second)
		}
		time.Sleep(publishPause)
	}
}

// publish sends the outbox and reports whether it succeeded. After a failure, the next update carries
// the full state.
func (l *List) publish(ctx context.Context) bool {
	l.publishMu.Lock()
	defer l.publishMu.Unlock()
	u := l.takeUpdate()
	err := l.o.Cluster.Publish(ctx, topicNodes, u)
	if err != nil {
		l.log.Debug("could not publish the nodes", "error", err)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.outbox.sendConnected = true
		l.outbox.sendDisconnected = true
		l.outbox.resync = true
		maps.Copy(l.outbox.removed, u.Removed)
	}
	return err == nil
}

func (l *List) takeUpdate() nodesUpdate {
	l.mu.Lock()
	defer l.mu.Unlock()

	out := l.outbox
	l.outbox = outbox{changed: map[*Node]changeKind{}, removed: map[string]int64{}}
	if out.sendConnected {
		for _, n := range l.nodes {
			if n.conn != nil || (out.sendDisconnected && !n.Reconnecting) {
				out.changed[n] = stateChanged
			}
		}
	}

	u := nodesUpdate{Complete: out.sendConnected, Removed: out.removed, Resync: out.resync}
	for n, c := range out.changed {
		switch {
		case n.remote != nil || l.nodes[n.ID] != n:
			// The node is connected to another control plane, or has been removed.
		case c == positionChanged:
			i := slices.IndexFunc(u.Applied, func(a appliedNodes) bool { return a.Position == n.Position })
			if i < 0 {
				i = len(u.Applied)
				u.Applied = append(u.Applied, appliedNodes{n.Position, map[string]time.Duration{}})
			}
			u.Applied[i].ApplyTimes[n.ID] = n.ApplyTime
		default:
			u.Nodes = append(u.Nodes, nodeState{
				Row:           n.Row,
				Report:        n.report,
				Boot:          n.bootID,
				Silence:       l.o.Now().Sub(n.LastSeen),
				Connected:     n.conn != nil,
				Known:         n.status().Verified,
				Held:          n.status().Ahead,
				Departed:      n.Departed,
				HeldBack:      n.heldBack,
				SinceProgress: l.o.Now().Sub(cmp.Or(l.lastProgressLocked(n), n.LastSeen)),
			})
		}
	}
	return u
}
