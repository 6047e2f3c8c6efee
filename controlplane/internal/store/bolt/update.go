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

// Update implements store.Store. Writers that wait for their turn together share a
// commit: the first of them runs the functions of all, one after the other, each with
// its own revision, so that the disk is waited for once. fn must not call Update.
func (s *Store) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	return s.queue.Do(&store.Request{Ctx: ctx, Info: info, Fn: fn}, &s.writeMu, s.run)
}

// run runs the functions of a batch and commits what those did that returned nil.
func (s *Store) run(batch []*store.Request) error {
	if err := s.ReadOnly(); err != nil {
		return fmt.Errorf("%w: %w", store.ErrReadOnly, err)
	}
	b, err := s.db.Begin(true)
	if err != nil {
		return closedError(err)
	}
	defer func() { _ = b.Rollback() }() // after a commit it does nothing
	next, tree, written := *s.head.Load(), s.tree.Clone(), false
	for _, r := range batch {
		wrote, err := s.runOne(b, r, &next, tree)
		written = written || wrote
		if err != nil { // of the store, not of the function: the transaction can't be trusted
			return fmt.Errorf("update store: %w", err)
		}
	}
	if written {
		if err := s.commitHead(b, &next); err != nil {
			return err
		}
	}
	s.publish(next, tree)
	return nil
}

// publish makes a commit known to this process. s.writeMu is held.
func (s *Store) publish(next head, tree *store.Tree) {
	s.tree = tree
	if p := next.position(s.lineage); s.head.Swap(&next).position(s.lineage) != p {
		s.notify.Moved(p)
	}
	s.notify.Wrote(func(kind string) bool { return s.written[kind] })
	clear(s.written)
}

// runOne runs one function and brings what it wrote into the transaction, its change
// set included. The error is the store's own; the function's is in r.
func (s *Store) runOne(b *bbolt.Tx, r *store.Request, next *head, tree *store.Tree) (wrote bool, err error) {
	if r.Err = r.Ctx.Err(); r.Err != nil {
		return false, nil
	}
	w := &writeTx{&tx{b: b, lineage: s.lineage, head: *next, sealer: s.sealer}}
	func() {
		defer func() { r.Panicked = recover() }()
		r.Err = r.Fn(w)
	}()
	if w.unsealed != nil && r.Panicked == nil {
		r.Err = w.unsealed
	}
	if r.Err != nil || r.Panicked != nil {
		return false, nil
	}
	r.Position = next.position(s.lineage)
	declared := s.declares(r.Info)
	if !w.pending() && !declared {
		return false, nil
	}
	changes, err := w.changes(tree)
	if err != nil {
		return true, err
	}
	if err := w.apply(s); err != nil {
		return true, err
	}
	if w.unsealed != nil {
		return true, w.unsealed
	}
	if len(changes) == 0 && !declared {
		return true, nil
	}
	from := next.position(s.lineage)
	next.revision++
	next.root = tree.Root()
	r.Position = next.position(s.lineage)
	return true, s.appendLog(b, next, &store.ChangeSet{
		From: from, To: r.Position, At: time.Now(), Changes: changes,
		Actor: r.Info.Actor, Summary: r.Info.Summary, RemovalIntended: r.Info.RemovalIntended, Reversible: true,
	})
}

// declares tells whether a change set is one although nothing changes: that a store is to have
// no more than it has was said by somebody for the first time, and nodes believe it by that.
// s.writeMu is held.
func (s *Store) declares(info store.Info) bool {
	if info.ForceRevision || !info.RemovalIntended || s.declared {
		return info.ForceRevision
	}
	err := s.ViewCached(func(t store.Tx) error {
		return t.ChangeSets(0, func(c *store.ChangeSet) bool {
			s.declared = c.RemovalIntended
			return !s.declared
		})
	})
	s.declared = s.declared || err != nil // the log does not reach back to when the store was new
	return !s.declared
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
		s.record(bucketMeta, nil, keyHead, value)
		if err := s.journal.Commit(); err != nil {
			return err
		}
	}
	return s.commitTo(b)
}

// commitTo commits. When the disk fails, nothing is written any more and readers go on
// with what was committed before: nobody knows what of the rest will be on the disk.
func (s *Store) commitTo(b *bbolt.Tx) error {
	undo, err := s.rememberMeta(b.ID())
	if err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	if err = s.commit(b); err == nil {
		s.trouble.Store(nil)
		return nil
	}
	s.trouble.Store(&err)
	if outOfSpace(err) && s.headIsCurrent() {
		s.o.Logger.Error("store is out of disk space", "path", s.o.Path, "error", err)
		return fmt.Errorf("%w: %w", store.ErrFull, err)
	}
	err = fmt.Errorf("commit: %w", err)
	s.failed.Store(&err)
	undo()
	s.o.Logger.Error("commit failed; the store is now read-only", "path", s.o.Path, "error", err)
	return fmt.Errorf("%w: %w", store.ErrReadOnly, err)
}

// outOfSpace tells errors that come before anything of a commit counts.
func outOfSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG)
}

// headIsCurrent tells whether readers see what was committed last.
func (s *Store) headIsCurrent() bool {
	current := false
	_ = s.ViewCached(func(t store.Tx) error {
		current = t.Position() == s.head.Load().position(s.lineage)
		return nil
	})
	return current
}

// rememberMeta reads the meta page that a commit is about to overwrite, the older one
// of two, and returns a function that puts it back. When only the last fsync of a
// commit fails, readers would otherwise see what nobody was told is there.
func (s *Store) rememberMeta(txID int) (undo func(), err error) {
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
