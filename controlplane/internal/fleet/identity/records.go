package identity

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Tokens and nodes are not cached, because other control planes write them too. Any check that leads to
// a write is made inside the store transaction.

const (
	// pruneInterval is the minimum time between scans for expired records, which run after a write.
	pruneInterval = time.Hour
	// tokenRetention is how long a token stays listed after it has expired.
	tokenRetention = 7 * 24 * time.Hour
	// followPause is the minimum time between two reads of all nodes in Follow and WatchRevocations.
	followPause = 100 * time.Millisecond
	syncTimeout = 5 * time.Second
)

// Sync fetches what other control planes have written so far. Without it, reads may be slightly out of
// date.
func (a *Authority) Sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	return store.SyncOnce(ctx, a.o.Store)
}

// Follow calls the ended callback for each node that any control plane revokes or removes with Forget.
// It runs until ctx is done.
func (a *Authority) Follow(ctx context.Context, ended func(*Node)) {
	changes, cancel := a.o.Store.Watch(KindNodes)
	defer cancel()

	pause := time.NewTicker(followPause)
	defer pause.Stop()

	var before map[Node]bool
	for {
		now := map[Node]bool{}
		for _, n := range readRecords[Node](a, KindNodes) {
			// Skip nodes that were forgotten before Follow started: their IDs may be in use again.
			newlyForgotten := n.ForgottenAt != 0 && before != nil && !before[*n]
			if n.RevokedAt != 0 || newlyForgotten {
				ended(n)
			}
			now[*n] = true
		}

		before = now
		select {
		case <-ctx.Done():
			return
		case <-changes:
			<-pause.C
		}
	}
}

// getRecord returns a record, or nil if there is none.
func getRecord[T any](tx store.Tx, kind, id string) (*T, error) {
	body, err := tx.Get(kind, id)
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return decodeRecord[T](kind, id, body)
}

func decodeRecord[T any](kind, id string, body []byte) (*T, error) {
	v := new(T)
	if err := json.Unmarshal(body, v); err != nil {
		return nil, fmt.Errorf("read %s %s: %w", kind, id, err)
	}
	return v, nil
}

func listRecords[T any](tx store.Tx, kind string) (all []*T, err error) {
	var failed error
	err = tx.List(kind, "", math.MaxInt, func(id string, body []byte) bool {
		var v *T
		if v, failed = decodeRecord[T](kind, id, body); failed == nil {
			all = append(all, v)
		}
		return failed == nil
	})
	return all, errors.Join(err, failed)
}

func putRecord(tx store.WriteTx, kind, id string, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode %s %s: %w", kind, id, err)
	}
	return tx.PutLocal(kind, id, body, nil)
}

// readRecord is like getRecord, but uses its own transaction. On failure it logs the error and returns
// nil.
func readRecord[T any](a *Authority, kind, id string) (v *T) {
	a.view(func(tx store.Tx) (err error) { v, err = getRecord[T](tx, kind, id); return err })
	return v
}

func readRecords[T any](a *Authority, kind string) (all []*T) {
	a.view(func(tx store.Tx) (err error) { all, err = listRecords[T](tx, kind); return err })
	return all
}

func (a *Authority) view(fn func(store.Tx) error) {
	if err := a.o.Store.ViewCached(fn); err != nil {
		a.log.Error("could not read nodes or join tokens", "error", err)
	}
}

// update runs fn in a transaction, and periodically drops expired records.
func (a *Authority) update(ctx context.Context, target store.Store, summary string, fn func(store.WriteTx) error) error {
	if _, err := target.Update(ctx, store.Info{Summary: summary}, fn); err != nil {
		return err
	}
	now := a.o.Now()
	a.mu.Lock()
	due := now.Sub(a.pruned).Abs() >= pruneInterval
	if due {
		a.pruned = now
		maps.DeleteFunc(a.renewed, func(_ string, at time.Time) bool { return now.Sub(at).Abs() > time.Minute })
	}
	a.mu.Unlock()
	if due {
		if _, err := a.o.Unaudited.Update(ctx, store.Info{Summary: "drop old nodes and join tokens"}, a.prune); err != nil {
			a.log.Warn("could not drop expired nodes and join tokens", "error", err)
		}
	}
	return nil
}

func (a *Authority) prune(tx store.WriteTx) error {
	now := a.o.Now()
	tokens, tokensErr := listRecords[Token](tx, KindTokens)
	nodes, nodesErr := listRecords[Node](tx, KindNodes)
	errs := []error{tokensErr, nodesErr}
	for _, t := range tokens {
		if now.After(time.Unix(t.ExpiresAt, 0).Add(tokenRetention)) {
			errs = append(errs, tx.DeleteLocal(KindTokens, t.ID))
		}
	}
	for _, n := range nodes {
		if n.isObsolete(now, a.o.Grace) {
			errs = append(errs, tx.DeleteLocal(KindNodes, n.ID))
		}
	}
	return errors.Join(errs...)
}
