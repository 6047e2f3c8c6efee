package controlplane

import (
	"context"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// countingStore counts what is read from a store, and the round trips that PostgreSQL would take.
type countingStore struct {
	store.Store
	// reads counts entities, index entries and logged changes.
	reads, roundTrips atomic.Int64
}

func TestCountingStoreKnowsEveryMethod(t *testing.T) {
	counted := []string{"View", "ViewCached", "Sync", "Update", "Load", "Get", "Lookup", "List", "Scan", "ChangeSets", "History", "Merge"}
	readNoEntities := []string{
		"RaiseGenerationAbove", "Position", "Notify", "Watch", "Health", "Close", "ExpectedLineage", "Count", "Kinds", "MultiIndexes",
		"Meta", "Format", "Put", "Delete", "PutLocal", "DeleteLocal", "SetMeta", "SetFormat", "Add",
	}
	outsideAdminAPI := []string{"Backup", "Verify"}

	known := slices.Concat(counted, readNoEntities, outsideAdminAPI)
	for _, wrapped := range []reflect.Type{reflect.TypeFor[store.Store](), reflect.TypeFor[store.BulkTx]()} {
		for method := range wrapped.Methods() {
			if !slices.Contains(known, method.Name) {
				t.Errorf("countingStore does not know %s.%s: count what it reads, and list it here", wrapped, method.Name)
			}
		}
	}
}

func (s *countingStore) Sync(ctx context.Context) (store.Position, error) {
	s.roundTrips.Add(1)
	return s.Store.Sync(ctx)
}

func (s *countingStore) View(ctx context.Context, fn func(store.Tx) error) error {
	if err := store.SyncOnce(ctx, s); err != nil {
		return err
	}
	return s.ViewCached(fn)
}

func (s *countingStore) ViewCached(fn func(store.Tx) error) error {
	return s.Store.ViewCached(func(tx store.Tx) error {
		return fn(struct {
			countingReader
			uncountedTx
		}{countingReader{tx, &s.reads}, uncountedTx{tx}})
	})
}

func (s *countingStore) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	s.countWrite(info)
	return s.Store.Update(ctx, info, func(tx store.WriteTx) error { return fn(s.writeTx(tx)) })
}

func (s *countingStore) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	s.countWrite(info)
	return s.Store.Load(ctx, info, func(tx store.BulkTx) error { return fn(s.bulkTx(tx)) })
}

// countWrite counts what the tests of package postgres observe: a lock and a commit, or the sync of a dry run.
func (s *countingStore) countWrite(info store.Info) {
	s.roundTrips.Add(1)
	if !info.DryRun {
		s.roundTrips.Add(1)
	}
}

func (s *countingStore) writeTx(tx store.WriteTx) store.WriteTx {
	return struct {
		countingReader
		uncountedWriteTx
	}{countingReader{tx, &s.reads}, uncountedWriteTx{tx}}
}

func (s *countingStore) bulkTx(tx store.BulkTx) store.BulkTx {
	return countingBulkTx{countingReader{tx, &s.reads}, uncountedBulkTx{tx}}
}

// These embed a transaction one level deeper than a countingReader beside it, whose methods thus take precedence.
type (
	uncountedTx      struct{ store.Tx }
	uncountedWriteTx struct{ store.WriteTx }
	uncountedBulkTx  struct{ store.BulkTx }
)

type countingBulkTx struct {
	countingReader
	uncountedBulkTx
}

func (t countingBulkTx) Merge(
	scope store.MergeScope,
	keep func(kind, id string, body []byte) (bool, error),
	changed func(kind, id string, before, after []byte) error,
) error {
	countingKeep := func(kind, id string, body []byte) (bool, error) {
		t.reads.Add(1)
		return keep(kind, id, body)
	}
	return t.BulkTx.Merge(scope, countingKeep, changed)
}

type countingReader struct {
	tx    store.Tx
	reads *atomic.Int64
}

func (r countingReader) Get(kind, id string) ([]byte, error) {
	r.reads.Add(1)
	return r.tx.Get(kind, id)
}

func (r countingReader) Lookup(index, key string) (string, error) {
	r.reads.Add(1)
	return r.tx.Lookup(index, key)
}

func (r countingReader) List(kind, after string, limit int, fn func(id string, body []byte) bool) error {
	return r.tx.List(kind, after, limit, func(id string, body []byte) bool {
		r.reads.Add(1)
		return fn(id, body)
	})
}

func (r countingReader) Scan(index, key, after string, limit int, fn func(id string) bool) error {
	return r.tx.Scan(index, key, after, limit, func(id string) bool {
		r.reads.Add(1)
		return fn(id)
	})
}

func (r countingReader) ChangeSets(after uint64, fn func(*store.ChangeSet) bool) error {
	return r.tx.ChangeSets(after, r.countChanges(fn))
}

func (r countingReader) History(first, last uint64, fn func(*store.ChangeSet) bool) error {
	return r.tx.History(first, last, r.countChanges(fn))
}

func (r countingReader) countChanges(fn func(*store.ChangeSet) bool) func(*store.ChangeSet) bool {
	return func(set *store.ChangeSet) bool {
		r.reads.Add(int64(len(set.Changes)))
		return fn(set)
	}
}
