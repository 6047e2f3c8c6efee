// Package lostwrites finds the writes that a store has lost, as when a lagging PostgreSQL standby is promoted, and decides
// when the data planes, called nodes here, follow that store.
//
// Terms:
//   - A node is held while it has writes that the store lacks. It keeps serving its own configuration and gets no updates.
//   - A node follows the store when it replaces its configuration with the store's. Raising the generation in the [store.Position] makes it do so.
//   - A lost write is repeated when someone makes the same change again, such as deleting a revoked key a second time.
//   - A lost write is released when an operator accepts its loss with "sluice nodes release".
//   - The list is the set of lost writes that were neither repeated nor released. It is kept in the store.
//
// A loss is found in one of two ways:
//   - A running control plane witnesses it: its replica, the local copy of the store, still has the writes. It lists them, repeats
//     the deletions of credentials and consumers, and then lets the nodes follow. See [Finder.Witness].
//   - A control plane that starts on an older copy of the store learns of the writes from the nodes, which stay held until the list is empty.
//     Nodes do not receive admins and tokens, so lost writes of those are not found this way. Nothing is deleted on a node's word.
package lostwrites

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

const checkInterval = time.Second

// MaxGeneration is the limit for node-reported generations. Higher ones are ignored, so that a faulty node
// cannot exhaust the store's generation counter.
const MaxGeneration = 1 << 52

var errPending = errors.New("the comparison with a node has not finished")

// Fleet lists the nodes and sends commands to them.
type Fleet interface {
	Statuses() []nodelist.NodeStatus
	Command(ctx context.Context, id, target, name string, arguments any) (json.RawMessage, error)
}

// Options configures a Finder. Only Traits may be nil.
type Options struct {
	Store store.Store
	Fleet Fleet
	// Kinds are the entity kinds that are sent to nodes.
	Kinds   []string
	Traits  Traits
	Revoker Revoker
	Logger  hclog.Logger
}

// Finder lists lost writes. It is safe for concurrent use.
type Finder struct {
	o         Options
	startedAt time.Time
	start     store.Position
	wake      chan struct{} // capacity 1

	// refreshing is a semaphore. It guards attempts, which selects the next node to ask, and settled, the
	// store's position when the list was last checked against it.
	refreshing chan struct{}
	attempts   int
	settled    store.Position

	mu sync.Mutex
	// witnessed has the losses from Witness that are not stored yet.
	witnessed []witnessedLoss
	// compareErr is why the last comparison with a node failed.
	compareErr error
}

// New returns a Finder. Call it before the control plane writes any entity.
func New(o Options) *Finder {
	start, _ := o.Store.Position() // a closed store has no nodes
	return &Finder{o: o, startedAt: time.Now(), start: start, wake: make(chan struct{}, 1), refreshing: make(chan struct{}, 1)}
}

// Report describes what the store has lost.
type Report struct {
	// Nodes are the held nodes of this store, those with the newest revision first.
	Nodes []nodelist.NodeStatus
	// Writes are the lost writes that were not repeated: by Effect, then oldest entity first.
	Writes []Write
	// Err says why Writes is incomplete.
	Err error
}

// Report returns what is known now. It waits neither for a node nor for the database.
func (f *Finder) Report() Report {
	r := Report{Nodes: f.heldNodes()}
	var l *loss
	r.Err = f.o.Store.ViewCached(func(tx store.Tx) (err error) {
		l, err = readLoss(tx)
		if l != nil {
			r.Writes, _, err = l.prune(tx, f.o.Traits)
		}
		return err
	})

	f.mu.Lock()
	defer f.mu.Unlock()

	switch {
	case r.Err != nil:
		// Keep the store's error.
	case !l.covers(r.Nodes):
		r.Err = cmp.Or(f.compareErr, errPending)
	case l != nil && l.Truncated:
		r.Err = errTruncated
	}
	return r
}

// heldNodes returns the nodes that have writes which the store lacks. A node that is only ahead of this control
// plane's replica is held too, but not for long.
func (f *Finder) heldNodes() []nodelist.NodeStatus {
	head, _ := f.o.Store.Position() // a closed store has no nodes
	nodes := slices.DeleteFunc(f.o.Fleet.Statuses(), func(n nodelist.NodeStatus) bool {
		p := n.Position
		if n.State != nodelist.Held || p.Lineage != head.Lineage || p.Generation < head.Generation {
			return true
		}
		return !n.Forked && store.Compare(p, head) <= 0
	})
	slices.SortFunc(nodes, func(a, b nodelist.NodeStatus) int {
		return cmp.Or(store.Compare(b.Position, a.Position), cmp.Compare(a.ID, b.ID))
	})
	return nodes
}

// Witness notes that the store has changed from before to after, which lacks some of its commits. It does not
// write, so the store can call it while it replaces its replica.
func (f *Finder) Witness(before, after store.Store) {
	l, err := f.compareStores(before, after)
	if err != nil {
		f.o.Logger.Error("cannot list the lost writes", "error", err)
		l.Truncated = true
	}
	if l.isRepaired() && !l.hasRevisions() { // the lost commits changed no entity or access record, as with heartbeats
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.witnessed = append(f.witnessed, l)
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// Run calls Refresh periodically until ctx is done.
func (f *Finder) Run(ctx context.Context) error {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		case <-f.wake:
		}
		f.Refresh(ctx)
	}
}

// Refresh updates the stored list, and lets nodes follow the store if that is due. The next call repeats what fails.
func (f *Finder) Refresh(ctx context.Context) {
	select {
	case f.refreshing <- struct{}{}:
		defer func() { <-f.refreshing }()
	case <-ctx.Done():
		return
	}
	err := f.followWitnessed(ctx)
	if err == nil {
		err = f.settle(ctx)
	}
	if err != nil {
		f.o.Logger.Debug("cannot update the list of lost writes", "error", err) // the problem list has the cause
	}
}

// followWitnessed stores the losses from Witness, repeats their revocations, and then lets the nodes follow.
func (f *Finder) followWitnessed(ctx context.Context) error {
	for {
		f.mu.Lock()
		queue := f.witnessed
		f.mu.Unlock()
		if len(queue) == 0 {
			return nil
		}
		if err := f.save(ctx, queue[0].loss); err != nil {
			return err
		}
		if err := f.repeatRevocations(ctx, queue[0]); err != nil {
			return err
		}
		if err := f.raiseAbove(ctx, queue[0].Served); err != nil {
			return err
		}
		f.mu.Lock()
		f.witnessed = f.witnessed[1:]
		f.mu.Unlock()
	}
}

// raiseAbove makes the nodes at position served follow the store, by raising its generation above theirs. It does nothing if
// another control plane has already done so.
func (f *Finder) raiseAbove(ctx context.Context, served store.Position) error {
	head, err := f.o.Store.Sync(ctx)
	due := head.Lineage == served.Lineage && head.Generation <= served.Generation && served.Generation < MaxGeneration
	if err != nil || !due {
		return err
	}
	_, err = f.o.Store.RaiseGenerationAbove(served.Generation)
	return err
}

// settle adds the writes that only held nodes have to the list, and removes those that were repeated. Once the list is empty, it
// lets the nodes follow the store.
//
// For example, revision 41 deleted an API key, and the control plane then starts on a copy of the store at revision 40:
//  1. The nodes connect with revision 41, and are held. settle compares one of them with the store, and lists the key as Returned.
//  2. Later calls ask no node, because the list covers revision 41. They only check the list against new writes.
//  3. An operator deletes the key again, which empties the list.
//  4. settle raises the generation, so that the nodes follow, and deletes the list. Just after the start, it first waits
//     for disconnected nodes, because one of them may have revision 42.
func (f *Finder) settle(ctx context.Context) error {
	held := f.heldNodes()
	if len(held) > 0 {
		if _, err := f.o.Store.Sync(ctx); err != nil {
			return err
		}
		held = f.heldNodes()
	} else if head, err := f.o.Store.Position(); err != nil || head == f.settled {
		return err
	}

	l, err := f.prune(ctx)
	if err == nil && !l.covers(held) {
		if err = f.compareHeld(ctx, held); err == nil {
			l, err = f.prune(ctx)
		}
	}
	if err != nil || !l.isRepaired() {
		return err
	}

	if len(held) > 0 {
		if !l.covers(held) || f.awaitsNodes() {
			return nil
		}
		f.o.Logger.Info("the store lacks nothing that the held data planes serve; they follow it again", "nodes", len(held))
		if err := f.raiseAbove(ctx, l.Served); err != nil {
			return err
		}
	}

	return f.update(ctx, func(_ store.Tx, stored *loss) (*loss, error) {
		if stored.isRepaired() {
			return nil, nil
		}
		return stored, nil
	})
}

// awaitsNodes reports whether this control plane has just started, and still expects a node to reconnect. That node may have later writes.
func (f *Finder) awaitsNodes() bool {
	expected := func(n nodelist.NodeStatus) bool { return n.State == nodelist.Away && !n.Departed }
	return time.Since(f.startedAt) < nodelist.ReconnectWindow && slices.ContainsFunc(f.o.Fleet.Statuses(), expected)
}

// compareHeld compares the store with a held node that has the newest position, and adds the differences to the list. After a failure,
// the next call asks another node at that position.
func (f *Finder) compareHeld(ctx context.Context, held []nodelist.NodeStatus) error {
	served := held[0].Position
	newest := slices.DeleteFunc(slices.Clone(held), func(n nodelist.NodeStatus) bool { return n.Position != served })
	node := &newest[f.attempts%len(newest)]
	f.attempts++
	l, err := f.compareNode(ctx, node, f.lastSharedRevision(node))
	if err != nil {
		err = fmt.Errorf("compare with node %s of version %s: %w", node.ID, node.Version, err)
	} else {
		err = f.save(ctx, l)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.compareErr = err
	return err
}

// lastSharedRevision returns the revision of the store to compare a held node with. The node has applied none of the store's later
// revisions, so their changes must not be mistaken for lost writes.
//
// For example, the control plane starts on a copy at revision 40, and new writes bring that to 45. A node applied a revision 43
// before the start. The store's revisions 41 to 45 are not the ones that the node saw, so the result is 40.
func (f *Finder) lastSharedRevision(node *nodelist.NodeStatus) uint64 {
	head, _ := f.o.Store.Position() // the comparison fails on a closed store
	revision := head.Revision
	if node.Position.Generation == head.Generation {
		revision = min(revision, node.Position.Revision-1) // the node's own revision was lost
	}
	if store.SameHistory(f.start, head) && node.AppliedAt.Before(f.startedAt) {
		revision = min(revision, f.start.Revision)
	}
	return revision
}
