// Package lostwrites finds the writes that a store has lost, as when a lagging standby is promoted.
//
// Only the held nodes still have them. A Finder compares one such node with the store once, in the
// background, and afterward reads only the entities that differed. It keeps the result in memory until the
// writes are repeated or released, even if all held nodes are replaced.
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

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

const checkInterval = time.Second

var errPending = errors.New("the comparison with a node has not finished")

// Fleet lists the nodes and sends commands to them.
type Fleet interface {
	Statuses() []nodelist.NodeStatus
	Command(ctx context.Context, id, target, name string, arguments any) (json.RawMessage, error)
}

// Options configures a Finder. All fields are required.
type Options struct {
	Store store.Store
	Fleet Fleet
	// Kinds are the streamed kinds.
	Kinds []string
}

// Finder lists lost writes. It is safe for concurrent use.
type Finder struct {
	o Options
	// refreshing is a semaphore. It guards attempts, which selects the next node to ask.
	refreshing chan struct{}
	attempts   int

	mu sync.Mutex
	// loss is nil while none is known.
	loss *loss
}

// loss is what is known about the held nodes at one position.
type loss struct {
	served store.Position
	// head is the store's position when the loss was noticed.
	head store.Position
	// since is a revision of the store. The nodes never had a later one.
	since uint64
	// found is nil until a comparison succeeds, and err says why.
	found *differences
	err   error
}

// New returns a Finder.
func New(o Options) *Finder { return &Finder{o: o, refreshing: make(chan struct{}, 1)} }

// Report describes what a release of the held nodes would undo.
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
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case len(r.Nodes) == 0:
		r.Writes = f.unsettledLocked()
	case f.loss == nil || f.loss.served != r.Nodes[0].Position:
		r.Err = errPending
	case f.loss.found == nil:
		r.Err = f.loss.err
	default:
		r.Err = f.o.Store.ViewCached(func(tx store.Tx) (err error) {
			r.Writes, err = f.loss.found.remaining(tx)
			return err
		})
	}
	return r
}

// unsettledLocked returns the lost writes of nodes that are no longer held. It forgets the loss once the writes
// are repeated, a release or restore has raised the generation, or the store has got them back.
func (f *Finder) unsettledLocked() (writes []Write) {
	l := f.loss
	if l == nil {
		return nil
	}
	err := f.o.Store.ViewCached(func(tx store.Tx) (err error) {
		if l.found != nil && store.SameHistory(tx.Position(), l.head) && !hasPosition(tx, l.served) {
			writes, err = l.found.remaining(tx)
		}
		return err
	})
	if len(writes) == 0 && (err == nil || errors.Is(err, errTruncated)) {
		f.loss = nil
	}
	return writes
}

// hasPosition reports whether p is the store's head or in its change log.
func hasPosition(tx store.Tx, p store.Position) bool {
	at := tx.Position()
	_ = tx.ChangeSets(p.Revision, func(next *store.ChangeSet) bool { // a compacted log does not have it
		at = next.From
		return false
	})
	return at == p
}

// HoldsNodes reports whether the last Refresh found held nodes, and some still are.
func (f *Finder) HoldsNodes() bool {
	f.mu.Lock()
	found := f.loss != nil
	f.mu.Unlock()
	return found && len(f.heldNodes()) > 0
}

func (f *Finder) heldNodes() []nodelist.NodeStatus {
	head, _ := f.o.Store.Position() // a closed store has no nodes
	nodes := slices.DeleteFunc(f.o.Fleet.Statuses(), func(n nodelist.NodeStatus) bool {
		return n.State != nodelist.Held || n.Position.Lineage != head.Lineage
	})
	slices.SortFunc(nodes, func(a, b nodelist.NodeStatus) int {
		return cmp.Or(cmp.Compare(b.Position.Generation, a.Position.Generation), cmp.Compare(b.Position.Revision, a.Position.Revision), cmp.Compare(a.ID, b.ID))
	})
	return nodes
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
			f.Refresh(ctx)
		}
	}
}

// Refresh compares a held node with the store, unless that was done. After a failure, which Report
// shows, the next call asks another node.
func (f *Finder) Refresh(ctx context.Context) {
	select {
	case f.refreshing <- struct{}{}:
		defer func() { <-f.refreshing }()
	case <-ctx.Done():
		return
	}
	nodes := f.heldNodes()
	if len(nodes) == 0 {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.unsettledLocked()
		return
	}
	head, err := f.o.Store.Sync(ctx)
	if err != nil {
		return // the store's health has the error
	}
	served := nodes[0].Position
	l := loss{served: served, head: head, since: head.Revision}
	if served.Generation == head.Generation {
		l.since = min(l.since, served.Revision-1) // the nodes' own revision was lost
	}
	f.mu.Lock()
	known := f.loss
	f.mu.Unlock()
	// A store that went back again needs a new comparison.
	if known != nil && known.served == served && known.since <= l.since {
		l = *known
	}
	if l.found != nil {
		return
	}
	nodes = slices.DeleteFunc(nodes, func(n nodelist.NodeStatus) bool { return n.Position != served })
	node := &nodes[f.attempts%len(nodes)]
	f.attempts++
	l.found, err = f.compare(ctx, node, l.since)
	if err != nil {
		l.err = fmt.Errorf("compare with node %s of version %s: %w", node.ID, node.Version, err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loss = &l
}
