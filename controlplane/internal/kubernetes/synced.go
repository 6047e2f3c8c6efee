package kubernetes

import (
	"context"
	"fmt"
	"math"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

const (
	// syncedKey marks a store to which a controller has written a whole cluster, even an empty one.
	syncedKey        = "kubernetes_synced"
	notSynced uint64 = math.MaxUint64
)

// SyncedRevision returns a revision from which on the store holds the cluster's objects, whichever control
// plane wrote them. It is math.MaxUint64 until there is one.
func (c *Controller) SyncedRevision() uint64 {
	if revision := c.syncedAt.Load(); revision != nil {
		return *revision
	}
	revision := notSynced
	_ = c.o.Store.ViewCached(func(tx store.Tx) error { // after an error, the next call tries again
		if _, err := tx.Meta(syncedKey); err != nil {
			// Earlier releases set no mark. The first managed entities always come from complete lists.
			refs, err := c.o.Catalog.ListManaged(tx)
			if len(refs) == 0 {
				return err
			}
		}
		revision = tx.Position().Revision
		c.syncedAt.CompareAndSwap(nil, &revision)
		return nil
	})
	return revision
}

// markSynced sets syncedKey. If the cluster had nothing to write, an empty revision wakes the waiting nodes.
func (c *Controller) markSynced(ctx context.Context) error {
	info := store.Info{Actor: managed.Actor, Summary: "read the cluster", Confirms: store.Confirmed, ForceRevision: c.SyncedRevision() == notSynced}
	_, err := c.o.Store.Update(ctx, info, func(tx store.WriteTx) error {
		if by, err := syncedBy(tx); by != "" || err != nil {
			return err
		}
		return tx.SetMeta(syncedKey, []byte(byThisRelease))
	})
	if err != nil {
		c.writer.forget() // so that the next write reports all units again
		return fmt.Errorf("record that the cluster was read: %w", err)
	}
	c.marked = true
	return nil
}
