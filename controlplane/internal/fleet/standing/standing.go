// Package standing settles whether a new store belongs to a new installation or has replaced a lost store.
// The store itself cannot tell, so the control plane's Record and the data planes' reactions decide. The result
// is kept in the store, where all control planes see it; see store.Identity.
package standing

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

const (
	// probation is how long nodes must serve a new store's routes before it is in use. Nodes of a lost store retry at
	// least every 15 s.
	probation = time.Minute
	// writeTimeout bounds the wait for a busy store.
	writeTimeout = 10 * time.Second
)

// errNotDue rolls back a write that a concurrent one has made needless.
var errNotDue = errors.New("the identity needs no change")

// Options configures a Keeper. Only Record may be nil.
type Options struct {
	Store store.Store
	// Record is the source of the store's Tx.ExpectedLineage. The Keeper updates it.
	Record *Record
	// OnChange is called with each new identity, in order.
	OnChange func(store.Identity)
	Logger   hclog.Logger
}

// Keeper records what data planes show about a store. It is safe for concurrent use.
type Keeper struct {
	o Options

	mu          sync.Mutex
	current     store.Identity
	servedSince time.Time
}

// New returns a Keeper.
func New(o Options) *Keeper { return &Keeper{o: o} }

// Refresh reads the identity, which writes and other control planes change too. If the store cannot be
// read, it returns the last known one.
func (k *Keeper) Refresh() store.Identity {
	k.mu.Lock()
	defer k.mu.Unlock()

	var id store.Identity
	var head store.Position
	err := k.o.Store.ViewCached(func(tx store.Tx) (err error) {
		head = tx.Position()
		id, err = store.IdentityOf(tx)
		return err
	})
	if err != nil {
		return k.current
	}

	if err := k.o.Record.follow(head, &id); err != nil {
		k.o.Logger.Warn("cannot record the store's ID, so a restart may not notice another store", "error", err)
	}
	if !reflect.DeepEqual(id, k.current) {
		k.current = id
		k.o.OnChange(id)
	}
	return id
}

// Refused records that a node keeps to another store. lineage is that store's, or "" if the node does not serve it.
// followed means that another node serves this store.
func (k *Keeper) Refused(lineage string, followed bool) error {
	return k.change(func(id *store.Identity) {
		// An operator has applied its configuration, it serves, and nothing else suggests a loss.
		innocent := followed && id.Goal == store.DefaultConfirmed && len(id.Replaces) == 0
		if id.Standing >= store.InUse || innocent {
			return
		}
		id.Standing = store.Lost
		if id.Confirmation() == 0 { // a refusal must not extend a confirmation to the node's store
			id.AddReplaced(lineage)
		}
	})
}

// Extend makes the store's confirmation hold for the stores with the given lineages. If this changes anything, it creates a
// revision, so that every control plane offers the store again, and returns the revision. Otherwise it returns zero.
func (k *Keeper) Extend(lineages []string) (store.Position, error) {
	isDue := func(id store.Identity) bool {
		isLeftOut := func(lineage string) bool { return id.ConfirmationFor(lineage) < id.Confirmation() }
		return !id.Unexpected && slices.ContainsFunc(lineages, isLeftOut)
	}
	if !isDue(k.Refresh()) {
		return store.Position{}, nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	info := store.Info{Summary: "confirm the store for the data planes of another one", ForceRevision: true}
	head, err := k.o.Store.Update(ctx, info, func(tx store.WriteTx) error {
		id, err := store.IdentityOf(tx)
		if err != nil {
			return err
		}
		if !isDue(id) {
			return errNotDue
		}
		for _, lineage := range lineages {
			id.AddReplaced(lineage)
		}
		return store.SetIdentity(tx, id)
	})

	switch {
	case errors.Is(err, errNotDue):
		return store.Position{}, nil
	case err != nil:
		return store.Position{}, fmt.Errorf("record the stores that this one replaces: %w", err)
	}

	k.Refresh()
	return head, nil
}

// Adopted records that a node of the store with a lineage has moved to this one, which is confirmed or lacks nothing.
func (k *Keeper) Adopted(lineage string) error {
	return k.change(func(id *store.Identity) {
		if id.Standing < store.InUse {
			id.Standing = max(store.InUse, id.Goal)
		}
		id.AddReplaced(lineage)
	})
}

// Fleet is what the nodes currently serve.
type Fleet struct {
	// ServesRoutes means that a node serves routes of this store.
	ServesRoutes bool
	// ServesOtherStore means that a node serves another store.
	ServesOtherStore bool
}

// Observe is called periodically, and after each change of the identity.
func (k *Keeper) Observe(now time.Time, fleet Fleet) error {
	k.mu.Lock()
	if !fleet.ServesRoutes || k.servedSince.IsZero() {
		k.servedSince = now
	}
	proven := now.Sub(k.servedSince) >= probation
	k.mu.Unlock()
	return k.change(func(id *store.Identity) {
		switch {
		case id.Standing == store.New && proven:
			id.Standing = max(store.InUse, id.Goal)
		case id.Standing == store.Lost && id.Goal == store.DefaultConfirmed && !fleet.ServesOtherStore:
			id.Standing = store.New
		}
	})
}

// change edits the stored identity. It writes only if that has an effect, and never to an unexpected store.
func (k *Keeper) change(edit func(*store.Identity)) error {
	edited := func(id store.Identity) (_ store.Identity, due bool) {
		before := id
		edit(&id)
		return id, !id.Unexpected && (id.Unsaved || !reflect.DeepEqual(id, before))
	}

	if _, due := edited(k.Refresh()); !due {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()

	_, err := k.o.Store.Update(ctx, store.Info{Summary: "standing"}, func(tx store.WriteTx) error {
		stored, err := store.IdentityOf(tx)
		if err != nil {
			return err
		}
		if id, due := edited(stored); due {
			return store.SetIdentity(tx, id)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("record the store's standing: %w", err)
	}

	k.Refresh()
	return nil
}
