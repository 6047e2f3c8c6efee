package bolt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Load implements store.Store. Added entities stay compressed in memory until Merge compares them with
// the stored ones. A kind with many changes is rewritten in key order, over several transactions, under
// the stage bucket. The final transaction swaps it in together with all other writes. Until then
// readers see the old state.
func (s *Store) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	l := &bulkTx{s: s, ctx: ctx, addedByKind: map[string]*partitions{}}
	if info.DryRun {
		return s.dryRun(ctx, func(w *writeTx) error { return l.rehearse(w, fn) })
	}

	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if err := s.checkWritable(); err != nil {
		return store.Position{}, err
	}
	if s.staged {
		if err := s.dropStage(); err != nil {
			return store.Position{}, err
		}
	}

	next := *s.head.Load()
	l.tree = s.tree.Clone()
	admitted := func(tx store.BulkTx) (err error) {
		if err = fn(tx); err == nil {
			info, err = store.Admit(tx, info, l.wroteEntities || l.changeCount > 0)
		}
		return err
	}

	err := s.withSnapshot(func(t *tx) error {
		if err := l.planWrites(&writeTx{tx: t}, admitted); err != nil {
			return err
		}
		return l.recordPending()
	})
	if err != nil {
		return store.Position{}, err
	}

	if !l.hasPending() && l.changeCount == 0 && !info.ForceRevision {
		return next.position(s.lineage), nil
	}

	if err := l.commit(&next, info); err != nil {
		return store.Position{}, err
	}
	s.publishCommit(next, l.tree)
	return next.position(s.lineage), nil
}

var errMerged = errors.New("the transaction is merged already")

// bulkTx implements store.BulkTx on a read-only transaction. Writes are buffered in its tables and
// applied later.
type bulkTx struct {
	*writeTx
	s   *Store
	ctx context.Context //nolint:containedctx // lives as long as the call
	// addedByKind holds the entities passed to Add.
	addedByKind map[string]*partitions
	merges      []*merge
	merged      bool
	// changeCount is the number of changed entities.
	changeCount int
	tree        *store.Tree
	set         changeList
}

// planWrites runs the caller's function on a read-only transaction and determines what to write.
func (l *bulkTx) planWrites(w *writeTx, fn func(store.BulkTx) error) error {
	l.writeTx = w
	if err := l.resultError(fn(l)); err != nil {
		return err
	}

	l.limitInPlaceChanges()
	for _, m := range l.merges {
		if m.changes == 0 || m.rewrites {
			continue
		}
		if err := l.applyIndividually(m); err != nil {
			return err
		}
	}
	return nil
}

// recordPending records the individual writes in the hash tree and the change set.
func (l *bulkTx) recordPending() error {
	changes, err := l.changes(l.tree)
	l.set.limit = min(l.s.o.LogBytes/maxSetDivisor, maxBulkChangeBytes)
	for i := range changes {
		l.set.add(changes[i])
	}
	return err
}

// Add implements store.BulkTx.
func (l *bulkTx) Add(kind, id string, body []byte, indexes []store.Index) error {
	if err := checkNames(kind, id, indexes); err != nil {
		return err
	}
	if l.merged {
		return fmt.Errorf("add %s %s: %w", kind, id, errMerged)
	}
	if l.table(bucketLocal, kind).count() > 0 {
		return fmt.Errorf("add %s: %w", kind, store.ErrWrongKind)
	}
	p := l.addedByKind[kind]
	if p == nil {
		p = &partitions{codec: l.s.codec()}
		l.addedByKind[kind] = p
	}
	p.add(id, encodeEntity(body, distinctIndexes(indexes)))
	return nil
}

// Merge implements store.BulkTx.
func (l *bulkTx) Merge(
	scope store.MergeScope,
	keep func(kind, id string, body []byte) (bool, error),
	changed func(kind, id string, before, after []byte) error,
) error {
	if l.merged {
		return errMerged
	}

	l.merged = true
	for kind := range l.addedByKind {
		if !slices.Contains(scope.Kinds, kind) {
			return fmt.Errorf("merge: %s was added and is not merged", kind)
		}
	}

	kinds := slices.Clone(scope.Kinds)
	slices.Sort(kinds)
	for _, kind := range slices.Compact(kinds) {
		m := &merge{l: l, kind: kind, added: l.addedByKind[kind], isNarrowed: scope.Only != nil, only: scope.Only[kind]}
		if m.added == nil {
			m.added = &partitions{}
		}
		if err := m.compare(keep, changed); err != nil {
			return fmt.Errorf("merge %s: %w", kind, err)
		}
		l.merges = append(l.merges, m)
		l.changeCount += m.changes
	}

	return nil
}

// applyIndividually applies the changes of a merge as individual writes. Deletes come first, because a
// unique value may move between entities.
func (l *bulkTx) applyIndividually(m *merge) error {
	if err := m.walkMerged(m.storedEntities(), func(id string, old, value []byte) error {
		unchanged := value != nil && string(old) == string(value)
		if old == nil || unchanged {
			return nil
		}
		return l.Delete(m.kind, id)
	}); err != nil {
		return err
	}

	return m.walkMerged(m.storedEntities(), func(id string, old, value []byte) error {
		unchanged := old != nil && string(old) == string(value)
		if value == nil || unchanged {
			return nil
		}
		body, indexes, err := decodeEntity(value)
		if err != nil {
			return err
		}
		return l.Put(m.kind, id, body, indexes)
	})
}

// commit stages the rewritten kinds and commits the load.
func (l *bulkTx) commit(next *head, info store.Info) error {
	s := l.s
	st := &stage{l: l, batchWriter: batchWriter{
		ctx:    l.ctx,
		root:   bucketStage,
		commit: s.commitTo,
		begin:  func() (*bbolt.Tx, error) { return s.db.Begin(true) },
	}}

	for _, m := range l.merges {
		if m.changes == 0 || !m.rewrites {
			continue
		}
		if err := st.writeKind(m); err != nil {
			st.rollback()
			return fmt.Errorf("stage %s: %w", m.kind, s.abortStagedLoad(err))
		}
	}

	if err := st.flush(); err != nil {
		return fmt.Errorf("stage: %w", s.abortStagedLoad(err))
	}
	if err := l.commitFinal(st, next, info); err != nil {
		return s.abortStagedLoad(err)
	}

	return s.db.View(func(b *bbolt.Tx) error {
		s.releasePages(b)
		return nil
	})
}

// commitFinal runs the transaction that makes the load visible.
func (l *bulkTx) commitFinal(st *stage, next *head, info store.Info) error {
	s := l.s
	b, err := s.db.Begin(true)
	if err != nil {
		return closedError(err)
	}
	defer func() { _ = b.Rollback() }() // no-op after a commit

	if err := st.swapBuckets(b); err != nil {
		return fmt.Errorf("update store: %w", err)
	}
	for _, t := range l.order {
		t.rebind(b)
	}
	if err := l.apply(s); err != nil {
		return fmt.Errorf("update store: %w", err)
	}
	if l.decryptErr != nil {
		return l.decryptErr
	}

	if l.set.n > 0 || info.ForceRevision {
		from := next.position(s.lineage)
		next.revision++
		next.root = l.tree.Root()
		set := &store.ChangeSet{
			From:       from,
			To:         next.position(s.lineage),
			At:         time.Now(),
			Changes:    l.set.sorted(),
			Omitted:    l.set.omitted,
			Reversible: !l.set.irreversible,
			Actor:      info.Actor,
			Summary:    info.Summary,
		}
		if err := s.appendLog(b, next, set); err != nil {
			return fmt.Errorf("update store: %w", err)
		}
	}

	return s.commitHead(b, next)
}

// maxBulkChangeBytes limits the size of a Load's change set. Above it, data planes receive a full
// snapshot instead, and a list of changes would be too long to be useful.
const maxBulkChangeBytes = 8 << 20

// changeList collects changes for the log within a size limit. When the limit is exceeded, it drops the
// previous bodies and sets the irreversible flag. If that is not enough, it drops all changes and sets
// the omitted flag.
type changeList struct {
	list         []store.Change
	n            int
	size         uint64
	limit        uint64
	omitted      bool
	beforeSize   uint64
	irreversible bool
}

func (c *changeList) add(change store.Change) {
	c.n++
	if c.omitted {
		return
	}

	c.size += uint64(len(change.Body))
	if c.size > c.limit {
		c.list = nil
		c.omitted = true
		c.irreversible = true
		return
	}

	c.beforeSize += uint64(len(change.Before))
	if !c.irreversible && c.size+c.beforeSize > c.limit {
		c.irreversible = true
		for i := range c.list {
			c.list[i].Before = nil
		}
	}

	switch {
	case c.irreversible:
		change.Before = nil
	case change.Before != nil:
		change.Before = append([]byte{}, change.Before...)
	}

	if change.Body != nil {
		change.Body = append([]byte{}, change.Body...)
	}
	c.list = append(c.list, change)
}

func (c *changeList) sorted() []store.Change {
	sort.SliceStable(c.list, func(i, j int) bool { return c.list[i].Kind < c.list[j].Kind })
	return c.list
}
