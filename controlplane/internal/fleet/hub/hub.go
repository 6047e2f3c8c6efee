// Package hub holds the sessions of the data plane nodes that are connected to this control plane. It decides
// what each is sent next: configuration, missed cache purges and commands. It keeps one cursor per node, so
// memory does not grow with a node's lag. A session decides from its own state, and reports changes to package
// nodelist, which lists the nodes. Package rpc handles the wire protocol.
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
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/purgelog"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/standing"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Options configures a Hub. Store, Source and Nodes are required.
type Options struct {
	Store  store.Store
	Source *snapshot.Source
	// Record is the one with which Store was opened, or nil.
	Record *standing.Record
	// Nodes is the list to which the sessions report. The caller runs it.
	Nodes *nodelist.List
	// Cluster carries commands to the nodes of other control planes; nil means that there are no others.
	Cluster *cluster.Cluster
	// Skew finds what nodes do not support; nil means that they support everything.
	Skew *skew.Checker
	// AwaitsFirstLoad reports whether a revision precedes the store's first complete configuration; nil
	// means never.
	AwaitsFirstLoad func(revision uint64) bool
	// Admit returns why a node that serves a position may not connect now, or nil. Nil admits all.
	Admit func(serves store.Position) error
	// Stateless means that each leader starts a generation with an empty store. Nodes keep their caches then, so a
	// purge is certain only for the nodes that it reaches.
	Stateless bool
	// Caches are the plugins whose purges no node may miss.
	Caches []Cache
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Logger receives the hub's logs; nil discards them.
	Logger hclog.Logger
}

// Hub holds the sessions of this control plane. It is safe for concurrent use.
type Hub struct {
	o     Options
	log   hclog.Logger
	nodes *nodelist.List

	// These can block, so do not call them with mu held.
	commands *dispatch.Dispatcher
	causes   *heldback.Finder
	keeper   *standing.Keeper
	purgeLog *purgelog.StoredLog

	sent sentCounters
	// identityChanged wakes runMaintenance. Its capacity is 1.
	identityChanged chan struct{}

	// mu guards the remaining fields and the sessions. See nodelist.List for the lock order.
	mu            sync.Mutex
	sessions      map[*nodelist.Connection]*Session // until they are closed
	head          store.Position
	staged        *snapshot.Staged // the head's staged configuration, or nil
	purges        purgelog.Log
	target        store.Position // the position that is currently being sent to nodes; see round
	round         round
	slots         transferSlots
	stopping      bool
	lastCommandID uint64
	identity      store.Identity
	confirmsUntil time.Time // see confirmationWindow
}

// New returns a hub without sessions.
func New(o Options) (*Hub, error) {
	if o.Store == nil || o.Source == nil || o.Nodes == nil {
		return nil, errors.New("hub needs a store, a snapshot source and a node list")
	}

	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}

	head := o.Nodes.Head()
	h := &Hub{
		o:               o,
		log:             o.Logger,
		nodes:           o.Nodes,
		sessions:        map[*nodelist.Connection]*Session{},
		head:            head,
		target:          head,
		slots:           transferSlots{taken: map[*Session]time.Time{}},
		identityChanged: make(chan struct{}, 1),
	}

	h.commands = dispatch.New(dispatch.Options{Cluster: o.Cluster, SendHere: h.sendCommand, NodesAt: h.nodesAt})
	h.causes = &heldback.Finder{Store: o.Store, Skew: o.Skew, Logger: o.Logger}
	h.purgeLog = &purgelog.StoredLog{Store: o.Store, OnChange: h.setPurges}
	h.keeper = standing.New(standing.Options{Store: o.Store, Record: o.Record, OnChange: h.setIdentity, Logger: o.Logger})
	return h, h.purgeLog.Load()
}

const maintenanceInterval = 5 * time.Second

// Run notifies the sessions of store changes until ctx is done.
func (h *Hub) Run(ctx context.Context) error {
	positions, cancel := h.o.Store.Notify()
	defer cancel()

	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { h.runMaintenance(ctx) })

	ticker := time.NewTicker(maintenanceInterval)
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
			return nil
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
			h.replayPurgesLocked()
			h.mu.Unlock()
		}
	}
}

// runMaintenance runs periodic work that may block, so that it does not delay streaming: a large import locks
// the store, and building a snapshot locks the source.
func (h *Hub) runMaintenance(ctx context.Context) {
	ticker := time.NewTicker(maintenanceInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			h.o.Source.Trim()
			h.followPurges()
		case <-h.identityChanged:
		}
		h.observeStanding() //nolint:contextcheck // the keeper bounds its own write
	}
}

// Stop ends all sessions with a goodbye and refuses new ones.
func (h *Hub) Stop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopping = true
	for _, s := range h.sessions {
		s.dismissLocked("control plane is shutting down", time.Second)
	}
}
