// Package batch runs many writes as one store transaction, and records their net effect for dry
// runs and rollouts. The transaction travels in the context, so each write takes its usual path
// through authorization, validation and workspace isolation. The package does not know endpoints.
package batch

import (
	"context"
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Store is a store whose reads and writes join the transaction of their context, if it has one.
type Store struct{ store.Store }

type (
	txKey       struct{}
	recorderKey struct{}
)

var errDryRun = errors.New("dry run")

// Run commits, as one revision, all that fn writes with the context it is given. A failed write
// may be partial, so fn must return its error. The context is not safe for concurrent use.
func (s *Store) Run(ctx context.Context, info store.Info, fn func(context.Context, store.WriteTx) error) (store.Position, error) {
	return s.Store.Update(ctx, info, func(tx store.WriteTx) error { return fn(context.WithValue(ctx, txKey{}, tx), tx) })
}

// DryRun is Run without the commit. It returns what would have changed.
func (s *Store) DryRun(ctx context.Context, fn func(context.Context, store.WriteTx) error) (*Recorder, error) {
	r := &Recorder{}
	_, err := s.Store.Update(ctx, store.Info{}, func(tx store.WriteTx) error {
		tx = r.Track(tx)
		if err := fn(context.WithValue(ctx, txKey{}, tx), tx); err != nil {
			return err
		}
		return errDryRun
	})
	if !errors.Is(err, errDryRun) {
		return nil, err
	}
	return r, nil
}

// RecordLoad returns a context whose Load, committed or not, is recorded in r.
func RecordLoad(ctx context.Context, r *Recorder) context.Context {
	return context.WithValue(ctx, recorderKey{}, r)
}

// View implements store.Store.
func (s *Store) View(ctx context.Context, fn func(store.Tx) error) error {
	if tx, open := ctx.Value(txKey{}).(store.WriteTx); open {
		return fn(tx)
	}
	return s.Store.View(ctx, fn)
}

// Update implements store.Store. In a batch it returns the position before the batch.
func (s *Store) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	if tx, open := ctx.Value(txKey{}).(store.WriteTx); open {
		return tx.Position(), fn(tx)
	}
	return s.Store.Update(ctx, info, fn)
}

// Load implements store.Store.
func (s *Store) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	if ctx.Value(txKey{}) != nil {
		return store.Position{}, errors.New("a bulk load cannot be part of a batch")
	}
	if r, recording := ctx.Value(recorderKey{}).(*Recorder); recording {
		return s.Store.Load(ctx, info, func(tx store.BulkTx) error { return fn(r.TrackBulk(tx, nil)) })
	}
	return s.Store.Load(ctx, info, fn)
}
