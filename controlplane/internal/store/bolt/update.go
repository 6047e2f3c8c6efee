package bolt

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Update implements store.Store with group commit: the first waiting writer runs the functions of all
// waiting writers in sequence, each with its own revision, and syncs the disk once. fn must not call
// Update.
func (s *Store) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	if info.DryRun {
		return s.dryRun(ctx, func(w *writeTx) error { return fn(w) })
	}
	return s.queue.Do(&store.Request{Ctx: ctx, Info: info, Fn: fn}, &s.writeMu, s.runBatch)
}

// runBatch runs the functions of a batch and commits the writes of those that succeeded.
func (s *Store) runBatch(batch []*store.Request) error {
	if err := s.checkWritable(); err != nil {
		return err
	}

	b, err := s.db.Begin(true)
	if err != nil {
		return closedError(err)
	}
	defer func() { _ = b.Rollback() }() // no-op after a commit

	next := *s.head.Load()
	tree := s.tree.Clone()
	written := false
	for _, r := range batch {
		wrote, err := s.runRequest(b, r, &next, tree)
		written = written || wrote
		if err != nil { // a store error invalidates the whole transaction
			return fmt.Errorf("update store: %w", err)
		}
	}

	if written {
		if err := s.commitHead(b, &next); err != nil {
			return err
		}
	}
	s.publishCommit(next, tree)
	return nil
}

// publishCommit updates the in-memory state after a commit and notifies listeners and watchers. The caller
// must hold s.writeMu.
func (s *Store) publishCommit(next head, tree *store.Tree) {
	s.tree = tree
	p := next.position(s.lineage)
	previous := s.head.Swap(&next)
	if previous.position(s.lineage) != p {
		s.notify.NotifyHead(p)
	}
	s.notify.NotifyWatchers(func(kind string) bool { return s.writtenKinds[kind] })
	clear(s.writtenKinds)
}

// runRequest runs one update function and applies its writes and change set to the transaction. It returns
// only store errors; the function's own error is stored in r.Err.
func (s *Store) runRequest(b *bbolt.Tx, r *store.Request, next *head, tree *store.Tree) (wrote bool, err error) {
	if r.Err = r.Ctx.Err(); r.Err != nil {
		return false, nil
	}

	w := &writeTx{tx: &tx{b: b, lineage: s.lineage, expected: s.o.ExpectedLineage, head: *next, sealer: s.sealer}}
	func() {
		defer func() { r.Panicked = recover() }()
		if r.Err = r.Fn(w); r.Err == nil {
			r.Info, r.Err = store.Admit(w, r.Info, w.wroteEntities)
		}
	}()
	if w.decryptErr != nil && r.Panicked == nil {
		r.Err = w.decryptErr
	}
	if r.Err != nil || r.Panicked != nil {
		return false, nil
	}

	r.Position = next.position(s.lineage)
	forced := r.Info.ForceRevision
	if !w.hasPending() && !forced {
		return false, nil
	}

	changes, err := w.changes(tree)
	if err != nil {
		return true, err
	}
	if err := w.apply(s); err != nil {
		return true, err
	}
	if w.decryptErr != nil {
		return true, w.decryptErr
	}

	if w.formatLowered || r.Info.DropHistory {
		if err := s.dropHistory(b, next); err != nil {
			return true, fmt.Errorf("drop the history: %w", err)
		}
	}

	if len(changes) == 0 && !forced {
		return true, nil
	}
	from := next.position(s.lineage)
	next.revision++
	next.root = tree.Root()
	r.Position = next.position(s.lineage)
	return true, s.appendLog(b, next, &store.ChangeSet{
		From:       from,
		To:         r.Position,
		At:         time.Now(),
		Changes:    changes,
		Actor:      r.Info.Actor,
		Summary:    r.Info.Summary,
		Reversible: true,
	})
}

// commitHead completes a write: it stores the head, then commits the journal and the file.
func (s *Store) commitHead(b *bbolt.Tx, next *head) error {
	if err := s.compact(b, next); err != nil {
		return fmt.Errorf("compact change log: %w", err)
	}
	value := next.encode()
	if err := b.Bucket(bucketMeta).Put(keyHead, value); err != nil {
		return fmt.Errorf("update store: %w", err)
	}
	if s.journal != nil {
		s.journalWrite(bucketMeta, nil, keyHead, value)
		if err := s.journal.Commit(); err != nil {
			return err
		}
	}
	return s.commitTo(b)
}

// commitTo commits b. After a disk error the state on disk is unknown, so the store becomes read-only
// and readers keep seeing the previous commit.
func (s *Store) commitTo(b *bbolt.Tx) error {
	if err := s.checkFile(); err != nil { // again, because a transaction can take long
		return err
	}

	undo, err := s.saveMetaPage(b.ID())
	if err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	if err = s.commit(b); err == nil {
		s.lastErr.Store(nil)
		return nil
	}

	s.lastErr.Store(&err)
	if isOutOfSpace(err) && s.headIsCurrent() {
		s.o.Logger.Error("store is out of disk space", "path", s.o.Path, "error", err)
		return fmt.Errorf("%w: %w", store.ErrFull, err)
	}

	err = fmt.Errorf("commit: %w", err)
	s.readOnlyErr.Store(&err)
	undo()
	s.o.Logger.Error("commit failed; the store is now read-only", "path", s.o.Path, "error", err)
	return fmt.Errorf("%w: %w", store.ErrReadOnly, err)
}

// isOutOfSpace reports whether err is a disk space error, which occurs before any part of a commit takes
// effect.
func isOutOfSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG)
}

// headIsCurrent reports whether readers see the last successful commit.
func (s *Store) headIsCurrent() bool {
	current := false
	_ = s.ViewCached(func(t store.Tx) error {
		current = t.Position() == s.head.Load().position(s.lineage)
		return nil
	})
	return current
}

// saveMetaPage reads the older of bbolt's two meta pages, which the commit will overwrite, and returns
// a function that restores it. Without the restore, a commit whose final fsync failed would be visible
// to readers although it was reported as failed.
func (s *Store) saveMetaPage(txID int) (undo func(), err error) {
	size := s.db.Info().PageSize
	page := make([]byte, size)
	at := int64(txID%2) * int64(size)
	if _, err := s.file.ReadAt(page, at); err != nil {
		return nil, fmt.Errorf("read meta page: %w", err)
	}
	return func() {
		if _, err := s.file.WriteAt(page, at); err != nil {
			s.o.Logger.Error("cannot roll back a failed commit", "path", s.o.Path, "error", err)
		}
	}, nil
}
