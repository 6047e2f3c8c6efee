package catalog

import (
	"context"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/validate"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// updateWithValidation wraps Store.Update for writes that validate entities.
func (c *Catalog) updateWithValidation(ctx context.Context, info store.Info, fn func(c *Catalog, tx store.WriteTx) error) (store.Position, error) {
	return c.withDeferredValidation(ctx, func(c *Catalog) (store.Position, error) {
		return c.o.Store.Update(ctx, info, func(tx store.WriteTx) error { return fn(c, tx) })
	})
}

// loadWithValidation wraps Store.Load for a write of the entities of a document.
func (c *Catalog) loadWithValidation(
	ctx context.Context, info store.Info, entities bulk.EntitySource, fn func(c *Catalog, tx store.BulkTx) error,
) (store.Position, error) {
	declared, err := c.declaredDefinitions(ctx, entities)
	if err != nil {
		return store.Position{}, err
	}

	return c.withDeferredValidation(ctx, func(c *Catalog) (store.Position, error) {
		return c.o.Store.Load(ctx, info, func(tx store.BulkTx) error {
			defined, err := c.definedIn(tx, declared...)
			if err != nil {
				return err
			}
			return fn(defined, tx)
		})
	})
}

// withDeferredValidation calls try, which runs a transaction on the catalog passed to it, and retries
// until all expensive validation results are cached.
func (c *Catalog) withDeferredValidation(ctx context.Context, try func(c *Catalog) (store.Position, error)) (store.Position, error) {
	attempt := *c
	attempt.client = c.clientOf(ctx)
	attempt.clientDeletesLast = ctx.Value(deletesLastKey{}) != nil
	attempt.newWorkspace = new(schema.Object)
	validator := c.validator
	if batch.IsPreview(ctx) {
		validator = validator.ForPreview()
	}

	return validator.Retry(ctx, func(v *validate.Validator) (store.Position, error) {
		attempt.validator = v
		return try(&attempt)
	})
}
