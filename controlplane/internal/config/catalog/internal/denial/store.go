package denial

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Store is a store that keeps a denial by name in force when the named entity is renamed. It judges the
// net effect of each transaction, so it covers entity writes, batches, documents and rollbacks alike.
type Store struct {
	store.Store
	Rules    Rules
	Entities *query.View
	// Pin makes the negative RBAC rules that have the old name of a renamed entity apply to its ID.
	Pin func(tx store.WriteTx, workspace, collection, name, id string) error
	// ClientOf returns whoever asked for a transaction.
	ClientOf func(context.Context) Client
}

// Client is whoever asked for a write.
type Client struct {
	// Warn receives the effects that the client did not ask for.
	Warn func(line string)
	// Unattended means that the control plane acts on its own, so no client is there to handle a rejection.
	Unattended bool
}

// Update implements store.Store.
func (g *Store) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	return g.Store.Update(ctx, info, func(tx store.WriteTx) error {
		t := &denialTx{WriteTx: tx, kinds: g.Entities.Kinds}
		if err := fn(t); err != nil || len(t.written) == 0 {
			return err
		}
		check := g.newDenialCheck(ctx, tx)
		for _, w := range t.written {
			after, err := tx.Get(w.Kind, w.ID)
			if err != nil && !errors.Is(err, store.ErrNotFound) {
				return err
			}
			check.note(w.Kind, w.ID, w.Before, after)
		}
		return check.run()
	})
}

// Load implements store.Store.
func (g *Store) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	return g.Store.Load(ctx, info, func(tx store.BulkTx) error {
		check := g.newDenialCheck(ctx, tx)
		check.isDocument = true
		return fn(&denialBulkTx{tx, check})
	})
}

// denialTx records the previous body of each written entity that a denialCheck needs.
type denialTx struct {
	store.WriteTx
	kinds   *model.Kinds
	written []store.Change
	seen    map[model.Ref]bool
}

func (t *denialTx) Put(kind, id string, body []byte, indexes []store.Index) error {
	if err := t.remember(kind, id); err != nil {
		return err
	}
	return t.WriteTx.Put(kind, id, body, indexes)
}

func (t *denialTx) Delete(kind, id string) error {
	if err := t.remember(kind, id); err != nil {
		return err
	}
	return t.WriteTx.Delete(kind, id)
}

func (t *denialTx) remember(kind, id string) error {
	k := t.kinds.ByName[kind]
	if k == nil || len(deniableFields(k)) == 0 || t.seen[model.Ref{Kind: kind, ID: id}] {
		return nil
	}
	before, err := t.Get(kind, id)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return fmt.Errorf("read %s %s: %w", kind, id, err)
	}
	if t.seen == nil {
		t.seen = map[model.Ref]bool{}
	}
	id = strings.Clone(id)
	t.seen[model.Ref{Kind: kind, ID: id}] = true
	if before != nil || kind == model.Plugins {
		t.written = append(t.written, store.Change{Kind: kind, ID: id, Before: bytes.Clone(before)})
	}
	return nil
}

type denialBulkTx struct {
	store.BulkTx
	check *denialCheck
}

// Merge runs the check once it has seen every change.
func (t *denialBulkTx) Merge(
	scope store.MergeScope,
	keep func(kind, id string, body []byte) (bool, error),
	changed func(kind, id string, before, after []byte) error,
) error {
	err := t.BulkTx.Merge(scope, keep, func(kind, id string, before, after []byte) error {
		t.check.note(kind, id, before, after)
		return changed(kind, id, before, after)
	})
	if err != nil {
		return err
	}
	return t.check.run()
}
