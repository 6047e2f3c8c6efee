// Package batch runs many writes as one store transaction, and records their net effect for dry runs
// and rollouts. The transaction is carried in the context, so each write takes its usual path through
// authorization, validation and workspace isolation. The package does not depend on the Admin API's
// endpoints.
package batch

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Store is a store whose reads and writes join the transaction of their context, if it has one.
type Store struct {
	store.Store

	// rehearsing serializes the dry runs that do not go through Previews, such as the dry run that starts a rollout.
	rehearsing sync.Mutex
}

type (
	txKey           struct{}
	recordersKey    struct{}
	preconditionKey struct{}
)

// Run calls fn with a context that carries a transaction, and commits all writes made with that context
// as one revision. A failed write may be partly applied, so fn must return that write's error. The
// context is not safe for concurrent use.
func (s *Store) Run(ctx context.Context, info store.Info, fn func(context.Context, store.WriteTx) error) (store.Position, error) {
	return s.begin(ctx, info, func(tx store.WriteTx) error { return fn(context.WithValue(ctx, txKey{}, tx), tx) })
}

// DryRun is Run on a snapshot, without the commit. It returns what would have changed.
func (s *Store) DryRun(ctx context.Context, fn func(context.Context, store.WriteTx) error) (*Recorder, error) {
	r := &Recorder{}
	_, err := s.begin(ctx, store.Info{DryRun: true}, func(tx store.WriteTx) error {
		tx = r.Track(tx)
		return fn(context.WithValue(ctx, txKey{}, tx), tx)
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Record returns a context whose latest transaction leaves its changes in r, whether or not it commits.
// The recorders of ctx keep recording.
func Record(ctx context.Context, r *Recorder) context.Context {
	return context.WithValue(ctx, recordersKey{}, append(slices.Clip(recordersOf(ctx)), r))
}

func recordersOf(ctx context.Context) []*Recorder {
	recorders, _ := ctx.Value(recordersKey{}).([]*Recorder)
	return recorders
}

// LoadIf returns a context in which a Store.Load first calls check inside its transaction, and fails if
// that does.
func LoadIf(ctx context.Context, check func(store.Tx) error) context.Context {
	return context.WithValue(ctx, preconditionKey{}, check)
}

// Observer receives each write of a streamed entity. body is nil for a deletion, and valid only during the call.
type Observer func(kind, id string, body []byte)

// Observe returns a context whose transactions call fn, whether or not they commit.
func Observe(ctx context.Context, fn Observer) context.Context {
	return Record(ctx, &Recorder{observe: fn})
}

// begin runs fn in a new transaction.
func (s *Store) begin(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	p := previewOf(ctx)
	if info.DryRun && p == nil {
		s.rehearsing.Lock()
		defer s.rehearsing.Unlock()
	}

	return s.Store.Update(ctx, info, func(tx store.WriteTx) error {
		if p != nil {
			tx = &meteredTx{tx, p}
		}
		for _, r := range recordersOf(ctx) {
			tx = r.Track(tx)
		}
		return fn(tx)
	})
}

// View implements store.Store.
func (s *Store) View(ctx context.Context, fn func(store.Tx) error) error {
	if tx, open := ctx.Value(txKey{}).(store.WriteTx); open {
		return fn(tx)
	}
	if p := previewOf(ctx); p != nil && p.queues.metersViews {
		return s.Store.View(ctx, func(tx store.Tx) error { return fn(meteredView{tx, p}) })
	}
	return s.Store.View(ctx, fn)
}

// Update implements store.Store. Inside a batch it returns the store position from before the batch,
// because nothing is committed yet.
func (s *Store) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	if tx, open := ctx.Value(txKey{}).(store.WriteTx); open {
		if info.DryRun {
			return store.Position{}, errors.New("a dry run cannot be part of a batch")
		}
		return tx.Position(), fn(tx)
	}
	return s.begin(ctx, info, fn)
}

// Load implements store.Store.
func (s *Store) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	if ctx.Value(txKey{}) != nil {
		return store.Position{}, errors.New("a bulk load cannot be part of a batch")
	}

	p := previewOf(ctx)
	if info.DryRun && p == nil {
		s.rehearsing.Lock()
		defer s.rehearsing.Unlock()
	}

	return s.Store.Load(ctx, info, func(tx store.BulkTx) error {
		if p != nil {
			tx = &meteredLoad{meteredTx{tx, p}, tx}
		}
		for _, r := range recordersOf(ctx) {
			tx = r.TrackBulk(tx, nil)
		}
		if check, conditional := ctx.Value(preconditionKey{}).(func(store.Tx) error); conditional {
			if err := check(tx); err != nil {
				return err
			}
		}
		return fn(tx)
	})
}
