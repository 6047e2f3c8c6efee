package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Guard is a store that rejects writes that conflict with the active rollout.
type Guard struct {
	*batch.Store
	// Catalog writes through the guard. Set it before the first entity is written.
	Catalog *catalog.Catalog

	cached atomic.Pointer[changeSet]
}

// Update implements store.Store.
func (g *Guard) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	return g.Store.Update(ctx, info, func(tx store.WriteTx) error {
		if id, err := activeID(tx); id == "" && err == nil {
			return fn(tx)
		}
		if kind, deletes := catalog.EntityKindOfDelete(info); deletes {
			return g.guardDelete(ctx, tx, kind, fn)
		}
		writes := &batch.Recorder{}
		if err := fn(writes.Track(tx)); err != nil {
			return err
		}
		return g.checkWrites(ctx, tx, writes.Changes(), false)
	})
}

// Load implements store.Store.
func (g *Guard) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	return g.Store.Load(ctx, info, func(tx store.BulkTx) error {
		if id, err := activeID(tx); id == "" && err == nil {
			return fn(tx)
		}
		writes := &batch.Recorder{}
		return fn(writes.TrackBulk(tx, func() error { return g.checkWrites(ctx, tx, writes.Changes(), false) }))
	})
}

// checkWrites rejects writes that conflict with the rollout. If the writes revoke access or do not come
// from an API request, it rolls the rollout back instead.
func (g *Guard) checkWrites(ctx context.Context, tx store.WriteTx, writes []store.Change, revokes bool) error {
	if len(writes) == 0 {
		return nil
	}

	set, err := g.changeSet(tx)
	if set == nil {
		return err
	}

	err = set.checkWrites(writes)
	conflict, found := errors.AsType[*ConflictError](err)
	if !found {
		return err
	}
	if audit.RequestFrom(ctx) != nil && !revokes {
		return err
	}

	// Roll back the rollout instead of rejecting the write. An entity expiry or a declarative_config
	// load has no client to receive the error, and a revocation must not wait.
	r, err := loadRollout(tx, set.id)
	if err != nil {
		return err
	}

	r.State = RolledBack
	r.Reason = conflict.Message
	return saveRollout(ctx, tx, r, rollback)
}

// changeSet returns the change of the active rollout, or nil.
func (g *Guard) changeSet(tx store.Tx) (*changeSet, error) {
	id, err := activeID(tx)
	if id == "" {
		g.cached.Store(nil)
		return nil, err
	}
	if set := g.cached.Load(); set != nil && set.id == id {
		return set, nil
	}

	var changes []store.Change
	body, err := tx.Meta(metaChanges)
	if err == nil {
		err = json.Unmarshal(body, &changes)
	}
	if err != nil {
		return nil, fmt.Errorf("read changes of rollout %s: %w", id, err)
	}

	set, err := newChangeSet(id, g.Catalog, changes)
	g.cached.Store(set)
	return set, err
}

// Overlay implements snapshot.Options.Overlay.
func (g *Guard) Overlay(tx store.Tx) (*snapshot.Overlay, error) {
	set, err := g.changeSet(tx)
	if set == nil {
		return nil, err
	}
	r, err := loadRollout(tx, set.id)
	if err != nil {
		return nil, err
	}
	o := &snapshot.Overlay{ID: r.ID, Since: r.FirstRevision, Bodies: set.bodies, Nodes: make(map[string]bool, len(r.Nodes))}
	for _, n := range r.Nodes {
		o.Nodes[n.ID] = true
	}
	return o, nil
}
