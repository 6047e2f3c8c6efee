// Package hub tracks data plane nodes: which are connected, what each serves, what it was sent and what
// it rejected. It keeps one cursor per node, so memory does not grow with a node's lag. It also wakes
// writers that wait for a position to be applied, and sends commands to nodes for the Admin API.
// Package rpc handles the wire protocol.
//
// A position (store.Position) identifies a version of the configuration, and the head is the newest
// one.
package hub

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/dispatch"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/ledger"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/purgelog"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/standing"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Options configures a Hub.
type Options struct {
	Store  store.Store
	Source *snapshot.Source
	// Cluster is used to share the node list with other control planes; nil means that there are no
	// others.
	Cluster *cluster.Cluster
	// ControlPlane is the node id of this control plane.
	ControlPlane string
	// PurgeDelay is how long a disconnected node stays listed; 0 means 14 days. Short-lived nodes may
	// be dropped earlier; see maxShortLived.
	PurgeDelay time.Duration
	// Skew finds what nodes do not support; nil means that they support everything.
	Skew *skew.Checker
	// AwaitsFirstLoad reports whether a revision precedes the store's first complete configuration; nil
	// means never.
	AwaitsFirstLoad func(revision uint64) bool
	// Caches are the plugins whose purges no node may miss.
	Caches []Cache
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Logger receives the hub's logs; nil discards them.
	Logger hclog.Logger
}

// Hub tracks all nodes of the cluster. It is safe for concurrent use.
type Hub struct {
	o   Options
	log hclog.Logger

	// These can block, so do not call them with mu held.
	commands *dispatch.Dispatcher
	causes   *heldback.Finder
	keeper   *standing.Keeper
	purgeLog *purgelog.Follower

	persistSoon chan struct{} // capacity 1
	publishSoon chan struct{} // capacity 1
	publishMu   sync.Mutex    // keeps published updates in order; lock it before mu

	mu           sync.Mutex
	purges       purgelog.Log
	nodes        map[string]*node
	head         store.Position
	target       store.Position   // the position that is currently being sent to nodes; see round
	staged       *snapshot.Staged // the newest configuration for nodes that are in a rollout
	round        round
	slots        transferSlots
	waiters      map[*waiter]struct{}
	dirty        bool // the node list has unsaved changes
	waitDisabled bool // Wait returns immediately
	// nextPersist is closed after the next attempt to store the node list.
	nextPersist chan struct{}
	// reconnectDeadline is when the hub stops waiting for the nodes that were connected before the
	// control plane restarted. It is reset to zero once it has passed.
	reconnectDeadline time.Time
	stopping          bool
	lastCommandID     uint64
	// connected is the number of nodes with a local session.
	connected   int
	remote      int // nodes connected to other control planes
	outbox      outbox
	disconnects int // disconnects since the last purge
	ledger      ledger.Ledger
	sent        sentCounters
	storeLost   bool
}

// node is a listed node, connected or not.
type node struct {
	Row
	session     *Session          // nil when not connected here
	remote      *remoteSession    // nil when not connected elsewhere
	bootID      string            // boot ID of the latest process
	report      nodereport.Report // the node's latest report
	number      uint32            // the node's index in each ledger entry's results
	lastWarning time.Time         // time of the last divergence warning
	// heldBack is not stored: the node reports it again when it connects.
	heldBack *heldback.List
	// lastProgressAt is when the node last applied an update or was known to be up to date.
	lastProgressAt time.Time
	// damaged is set if the root hash in Position is wrong because the node's configuration is corrupt.
	damaged bool
}

// New returns a hub with the node list loaded from the store.
func New(o Options) (*Hub, error) {
	if o.Store == nil || o.Source == nil {
		return nil, errors.New("hub needs a store and a snapshot source")
	}
	if o.PurgeDelay == 0 {
		o.PurgeDelay = 14 * 24 * time.Hour
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	h := &Hub{
		o: o, log: o.Logger, nodes: map[string]*node{}, waiters: map[*waiter]struct{}{},
		persistSoon: make(chan struct{}, 1), nextPersist: make(chan struct{}),
		slots: transferSlots{taken: map[*Session]time.Time{}},
	}
	var err error
	if h.head, err = o.Store.Position(); err != nil {
		return nil, err
	}
	h.target, h.reconnectDeadline = h.head, o.Now().Add(ReconnectWindow)
	h.commands = dispatch.New(dispatch.Options{Cluster: o.Cluster, SendHere: h.sendCommand, NodesAt: h.nodesAt})
	h.causes = &heldback.Finder{Store: o.Store, Skew: o.Skew, Logger: o.Logger}
	h.purgeLog = &purgelog.Follower{Store: o.Store, OnChange: h.setPurges}
	h.keeper = standing.New(o.Store, h.setStanding)
	if o.Cluster.Shared() {
		h.subscribe()
	}
	return h, errors.Join(h.loadNodes(), h.purgeLog.Load())
}

// ReconnectWindow is how long a restarted control plane expects previously connected nodes to
// reconnect. It is slightly longer than their retry interval.
const ReconnectWindow = 20 * time.Second

const persistInterval = 5 * time.Second

// Run notifies nodes of store changes and maintains the node list until ctx is done.
func (h *Hub) Run(ctx context.Context) error {
	positions, cancel := h.o.Store.Notify()
	defer cancel()
	var work sync.WaitGroup
	work.Go(func() { h.runMaintenance(ctx) })
	if h.o.Cluster.Shared() {
		work.Go(func() { h.replicate(ctx) })
	}
	ticker := time.NewTicker(persistInterval)
	defer ticker.Stop()
	roundTimer := time.NewTimer(roundTimeout)
	defer roundTimer.Stop()
	// Pick up commits made before Notify.
	if p, err := h.o.Store.Position(); err == nil {
		h.setHead(p)
	}
	for {
		select {
		case <-ctx.Done():
			work.Wait()
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), persistInterval)
			defer cancel()
			err := h.persistNodes(ctx)
			if err != nil && h.o.Cluster.Shared() { // a database outage must not make shutdown fail
				h.log.Warn("failed to store the node list", "error", err)
				return nil
			}
			return err
		case p := <-positions:
			if !h.setHead(p) {
				roundTimer.Reset(roundTimeout)
			}
		case <-roundTimer.C:
			if !h.expireRound() {
				roundTimer.Reset(roundTimeout)
			}
		case <-ticker.C:
			h.mu.Lock()
			h.slots.grantFreeSlotsLocked(h.o.Now())
			h.expireReconnectWindowLocked(h.o.Now())
			h.reconcileClonesLocked()
			h.replayPurgesLocked()
			h.mu.Unlock()
		}
	}
}

// runMaintenance runs periodic work that may block, so that it does not delay streaming: a large import locks
// the store, and building a snapshot locks the source.
func (h *Hub) runMaintenance(ctx context.Context) {
	ticker := time.NewTicker(persistInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			h.o.Source.Trim()
			h.followPurges()
			h.observeStanding() //nolint:contextcheck // the keeper bounds its own write
		case <-h.persistSoon:
		}
		if err := h.persistNodes(ctx); err != nil && ctx.Err() == nil {
			h.log.Warn("failed to store the node list", "error", err)
		}
	}
}

// expireReconnectWindowLocked stops waiting for nodes that have not reconnected by the deadline.
func (h *Hub) expireReconnectWindowLocked(now time.Time) {
	if h.reconnectDeadline.IsZero() || now.Before(h.reconnectDeadline) {
		return
	}
	h.reconnectDeadline = time.Time{}
	for _, n := range h.nodes {
		if n.Reconnecting {
			n.Reconnecting, h.dirty = false, true
		}
	}
	h.wakeWaitersLocked()
}

// Stop ends all sessions with a goodbye and refuses new ones.
func (h *Hub) Stop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopping = true
	for _, n := range h.nodes {
		if n.session != nil {
			n.session.dismissLocked("control plane is shutting down", time.Second)
		}
	}
}
