package bolt

import (
	"context"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// dryRun implements store.Info.DryRun. Every writeTx buffers its writes, so a snapshot is all that it needs.
func (s *Store) dryRun(ctx context.Context, fn func(*writeTx) error) (p store.Position, err error) {
	s.dryRuns.RLock()
	defer s.dryRuns.RUnlock()

	if err := s.checkWritable(); err != nil {
		return p, err
	}
	if err := ctx.Err(); err != nil {
		return p, err
	}

	err = s.withSnapshot(func(t *tx) error {
		p = t.Position()
		return fn(&writeTx{tx: t})
	})
	return p, err
}

// rehearse is the dry run of a Load.
func (l *bulkTx) rehearse(w *writeTx, fn func(store.BulkTx) error) error {
	if err := l.planWrites(w, fn); err != nil {
		return err
	}

	for _, m := range l.merges {
		if m.changes == 0 || !m.rewrites {
			continue
		}
		if err := l.checkExclusive(m); err != nil {
			return fmt.Errorf("stage %s: %w", m.kind, err)
		}
	}
	return nil
}

// checkExclusive returns the conflict that stage.writeKind would find.
func (l *bulkTx) checkExclusive(m *merge) error {
	indexes := newIndexBuilder(l.s.codec(), l.sealer)
	indexes.onlyExclusive = true
	err := m.walkMerged(iterateTable(l.table(bucketEntity, m.kind)), func(id string, _, value []byte) error {
		if value == nil {
			return nil
		}
		return indexes.add(id, value)
	})
	if err != nil {
		return err
	}
	m.added = &partitions{} // free the memory

	for _, name := range indexes.names() {
		if err := indexes.drainDistinct(name, func(_, _ []byte) error { return l.ctx.Err() }); err != nil {
			return err
		}
	}
	return nil
}
