package catalog

import (
	"context"
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/expiry"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Expire deletes expired entities. After the first call, its cost is proportional to what has changed or expired since the previous call.
func (c *Catalog) Expire(ctx context.Context) error {
	var due []expiry.Entity
	err := c.o.Store.View(ctx, func(tx store.Tx) (err error) {
		due, err = c.expiries.Due(tx, c.o.Now())
		return err
	})
	if err != nil || len(due) == 0 {
		return err
	}

	_, err = c.o.Store.Update(ctx, store.Info{Summary: history.ExpirySummary}, func(tx store.WriteTx) error {
		for _, e := range due {
			if err := c.removeIfExpired(tx, e); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

// ExpiresAt returns the stored expiry of an entity that was just listed, or nil. If the entity is gone, it returns store.ErrNotFound.
func (c *Catalog) ExpiresAt(kind, id string) (at any, err error) {
	err = c.o.Store.ViewCached(func(tx store.Tx) error {
		body, err := tx.Get(kind, id)
		if err == nil {
			at = schema.Peek(body, schema.ExpiresAt)[schema.ExpiresAt]
		}
		return err
	})
	return at, err
}

// removeIfExpired leaves an entity that a write has renewed or deleted meanwhile.
func (c *Catalog) removeIfExpired(tx store.WriteTx, e expiry.Entity) error {
	o, err := e.Kind.Load(tx, e.ID)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if err != nil || !c.view.IsExpired(e.Kind, o) {
		return err
	}
	return c.remove(tx, e.Kind, e.ID)
}
