package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// guardDelete runs a deletion during a rollout. Deleting a nonexistent entity normally succeeds. It
// must fail if the entity exists only in the rollout, because the staged nodes would keep it and
// completing the rollout would send it to all nodes.
func (g *Guard) guardDelete(ctx context.Context, tx store.WriteTx, kind string, fn func(store.WriteTx) error) error {
	set, err := g.changeSet(tx)
	if err != nil {
		return err
	}
	writes := &batch.Recorder{}
	reads := &stagedReads{WriteTx: writes.Track(tx), set: set}
	err = fn(reads)
	changes := writes.Changes()
	deleted := slices.ContainsFunc(changes, func(c store.Change) bool { return c.Kind == kind })
	failed := err != nil && !errors.Is(err, reject.ErrNotFound)
	if reads.missed && !deleted && !failed {
		return &ConflictError{set.id, fmt.Sprintf("this entity of %s exists only in rollout %s: abort the rollout to remove it", kind, set.id)}
	}
	if err != nil {
		return err
	}
	return g.checkWrites(ctx, tx, changes, g.Catalog.GrantsAccess(kind))
}

// stagedReads detects reads that find nothing but would succeed with the rollout's change.
type stagedReads struct {
	store.WriteTx
	set    *changeSet
	missed bool
}

// Get implements store.Tx.
func (t *stagedReads) Get(kind, id string) ([]byte, error) {
	body, err := t.WriteTx.Get(kind, id)
	if errors.Is(err, store.ErrNotFound) && t.set.bodies[snapshot.Key{Kind: kind, ID: id}] != nil {
		t.missed = true
	}
	return body, err
}

// Lookup implements store.Tx.
func (t *stagedReads) Lookup(index, key string) (string, error) {
	id, err := t.WriteTx.Lookup(index, key)
	if errors.Is(err, store.ErrNotFound) && t.set.unique[store.Index{Name: index, Key: key, Exclusive: true}] {
		t.missed = true
	}
	return id, err
}
