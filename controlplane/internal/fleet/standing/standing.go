// Package standing settles whether a new store belongs to a new installation or has replaced a lost store.
// The store itself cannot tell, so the data planes' reactions decide. The result is kept in the store, where
// all control planes see it; see store.Standing.
package standing

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

const (
	// probation is how long nodes must serve a new store's routes before it is in use. Nodes of a lost store retry at
	// least every 15 s.
	probation = time.Minute
	// writeTimeout bounds the wait for a busy store.
	writeTimeout = 10 * time.Second
)

// Keeper records what data planes show about a store. It is safe for concurrent use.
type Keeper struct {
	store    store.Store
	onChange func(store.Standing)

	mu          sync.Mutex
	current     store.Standing
	servedSince time.Time
}

// New returns a Keeper that calls onChange with each new standing, in order.
func New(st store.Store, onChange func(store.Standing)) *Keeper {
	return &Keeper{store: st, onChange: onChange}
}

// Refresh reads the standing, which writes and other control planes change too. If the store cannot be
// read, it returns the last known one.
func (k *Keeper) Refresh() store.Standing {
	k.mu.Lock()
	defer k.mu.Unlock()
	var stored store.Standing
	err := k.store.ViewCached(func(tx store.Tx) (err error) {
		stored, err = store.StandingOf(tx)
		return err
	})
	if err == nil && stored != k.current {
		k.current = stored
		k.onChange(stored)
	}
	return k.current
}

// Lost reports whether the store is lost.
func (k *Keeper) Lost() bool { return k.Refresh() == store.Lost }

// Refused records that a node keeps to another store.
func (k *Keeper) Refused() error { return k.change(store.New, store.Lost) }

// Adopted records that a node of another store found nothing missing in this one.
func (k *Keeper) Adopted() error {
	if err := k.change(store.New, store.InUse); err != nil {
		return err
	}
	return k.change(store.Lost, store.InUse)
}

// Observe is called periodically with whether any node serves routes of this store.
func (k *Keeper) Observe(now time.Time, served bool) error {
	k.mu.Lock()
	if !served || k.servedSince.IsZero() {
		k.servedSince = now
	}
	servedFor := now.Sub(k.servedSince)
	k.mu.Unlock()
	if servedFor < probation {
		return nil
	}
	return k.change(store.New, store.InUse)
}

// change is a compare-and-swap of the stored standing.
func (k *Keeper) change(from, to store.Standing) error {
	if k.Refresh() != from {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	_, err := k.store.Update(ctx, store.Info{Summary: "standing"}, func(tx store.WriteTx) error {
		if stored, err := store.StandingOf(tx); stored != from {
			return err
		}
		return store.SetStanding(tx, to)
	})
	if err != nil {
		return fmt.Errorf("record the store's standing: %w", err)
	}
	k.Refresh()
	return nil
}
