package nodelist

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

const persistInterval = 5 * time.Second

func (l *List) loadNodes() error {
	var rows []Row
	err := l.o.Store.ViewCached(func(tx store.Tx) error {
		b, err := tx.Meta(store.MetaNodes)
		if errors.Is(err, store.ErrNotFound) {
			return nil
		}
		if err != nil || len(b) == 0 {
			return err
		}
		return json.Unmarshal(b, &rows)
	})
	if err != nil {
		return fmt.Errorf("read list of nodes: %w", err)
	}

	now := l.o.Now()
	for _, r := range rows {
		if ahead := r.LastSeen.Sub(now); ahead > 0 { // the clock was set back
			r.LastSeen = now
			r.CreatedAt = r.CreatedAt.Add(-ahead)
		}
		if r.Reconnecting {
			r.ExpectedAt = now
		}
		l.addLocked(r)
	}
	return nil
}

// persistSoonLocked has the node list stored without waiting for the next interval.
func (l *List) persistSoonLocked() {
	l.dirty = true
	select {
	case l.persistSoon <- struct{}{}:
	default:
	}
}

// storeWait bounds how long a busy or unavailable store delays a new node.
const storeWait = time.Second

// AwaitStored waits until the store has the current list. Call it before a new node gets a configuration, so
// that writes still wait for the node if the control plane crashes and restarts.
func (l *List) AwaitStored(ctx context.Context) {
	l.mu.Lock()
	stored := l.nextPersist
	l.persistSoonLocked()
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, storeWait)
	defer cancel()
	select {
	case <-stored:
	case <-ctx.Done():
	}
}

// persistNodes stores the list of nodes when it has changed.
func (l *List) persistNodes(ctx context.Context) error {
	l.mu.Lock()
	defer close(l.nextPersist)
	l.nextPersist = make(chan struct{})
	l.pruneLocked()
	if !l.dirty {
		l.mu.Unlock()
		return nil
	}

	rows := make([]Row, 0, len(l.nodes))
	for _, n := range l.nodes {
		row := n.Row
		row.Reconnecting = n.Reconnecting || n.isOnline()
		rows = append(rows, row)
	}
	l.dirty = false
	l.mu.Unlock()

	slices.SortFunc(rows, func(a, b Row) int { return strings.Compare(a.ID, b.ID) })
	b, err := json.Marshal(rows)
	if err != nil {
		return fmt.Errorf("encode list of nodes: %w", err)
	}

	_, err = l.o.Store.Update(ctx, store.Info{Summary: "list of nodes"}, func(tx store.WriteTx) error { return tx.SetMeta(store.MetaNodes, b) })
	if err != nil {
		l.mu.Lock()
		l.dirty = true
		l.mu.Unlock()
		return fmt.Errorf("store list of nodes: %w", err)
	}
	return nil
}

// keepStored stores the list whenever it has changed, until ctx is done.
func (l *List) keepStored(ctx context.Context) {
	ticker := time.NewTicker(persistInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-l.persistSoon:
		}
		if err := l.persistNodes(ctx); err != nil && ctx.Err() == nil {
			l.log.Warn("failed to store the node list", "error", err)
		}
	}
}
