package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
)

// Sync implements store.Store.
func (s *Store) Sync(ctx context.Context) (store.Position, error) {
	if err := s.checkUsable(); err != nil {
		return store.Position{}, err
	}
	if err := s.admitReader(ctx); err != nil {
		return store.Position{}, err
	}
	h, err := s.readHead(ctx)
	<-s.readers
	if err := s.follow(ctx, h, err); err != nil {
		return store.Position{}, err
	}
	return s.Position()
}

// admitReader waits for a place in s.readers. The wait has no timeout, because a queue is not an outage.
// During an outage, a caller that had to wait fails at once instead of trying the database again.
func (s *Store) admitReader(ctx context.Context) error {
	select {
	case s.readers <- struct{}{}:
		return nil
	default:
	}
	select {
	case s.readers <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	err := s.down.get()
	if err != nil {
		<-s.readers
	}
	return err
}

func (s *Store) readHead(ctx context.Context) (h head, err error) {
	err = s.retryOnDeadConn(ctx, func(ctx context.Context) error {
		return s.pool.Quick.Do(ctx, func(conn *pgx.Conn) error {
			at := s.replica.Load().lastCommit
			return h.scan(conn.QueryRow(ctx, selectHead, at.seq, at.token))
		})
	})
	return h, err
}

// follow takes the result of readHead, brings the replica up to it, and records the outcome.
func (s *Store) follow(ctx context.Context, h head, err error) error {
	if err == nil {
		err = s.catchUp(ctx, h)
	}
	return s.recordOutcome(ctx, err)
}

// catchUp returns once the replica contains commit h.
func (s *Store) catchUp(ctx context.Context, h head) error {
	reached := func() bool {
		at := s.replica.Load().lastCommit
		isAhead := h.hasReplicaCommit && at.seq > h.seq
		return at == h.commitID || isAhead
	}
	if reached() {
		return nil
	}

	wasUsable := s.checkUsable() == nil
	if err := s.lockReplica(ctx); err != nil {
		return err
	}
	if reached() {
		s.unlockReplica()
		return nil
	}
	if err := s.checkUsable(); err != nil && wasUsable { // the database timed out while this call waited for the lock
		s.unlockReplica()
		return err
	}

	done := make(chan error, 1)
	s.background.Go(func() { // pull in the background: other callers need the result even if this one is canceled
		defer s.unlockReplica()
		done <- s.recordOutcome(s.lifetime, s.pullChanges(s.lifetime))
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Store) lockReplica(ctx context.Context) error {
	select {
	case s.replicaSem <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-s.lifetime.Done():
		return store.ErrClosed
	}
}

func (s *Store) unlockReplica() { <-s.replicaSem }

// pullChanges applies the records written since the replica's last commit, or else rebuilds it.
func (s *Store) pullChanges(ctx context.Context) error {
	if time.Now().Before(s.rebuildAfter) {
		return s.rebuildErr
	}

	r := s.replica.Load()
	h, records, err := s.readRecordsSince(ctx, r.lastCommit)
	wasPruned := r.lastCommit.seq < h.seq-s.b.keepCommits
	lostCommit := !h.hasReplicaCommit && !wasPruned && r.lastCommit != commitID{}
	switch {
	case errors.Is(err, errTooLarge):
		return s.rebuildReplica(ctx, err.Error(), lostCommit)
	case err != nil:
		return err
	case !h.hasReplicaCommit:
		return s.rebuildReplica(ctx, "its last commit is not in the database", lostCommit)
	}

	if err := r.Apply(records); err != nil {
		return s.rebuildReplica(ctx, err.Error(), false)
	}

	s.replica.Store(&replica{r.Replica, h.commitID})
	return nil
}

// readRecordsSince reads the head and the records written after a commit, in one round trip.
func (s *Store) readRecordsSince(ctx context.Context, after commitID) (h head, records []bolt.Record, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	stalled := time.AfterFunc(s.b.o.Timeout, func() { cancel(errTimeout) })
	defer stalled.Stop()

	batch := &pgx.Batch{}
	size := 0
	batch.Queue(beginSnapshot)
	batch.Queue(selectHead, after.seq, after.token).QueryRow(h.scan)

	batch.Queue(selectRecords+"WHERE seq > $1", after.seq).Query(func(rows pgx.Rows) error {
		return eachRecord(rows, func(r bolt.Record) error {
			stalled.Reset(s.b.o.Timeout)
			size += len(r.Value) + recordOverhead
			if size > s.b.maxDelta {
				cancel(errTooLarge) // otherwise closing the rows would read the rest
				return errTooLarge
			}
			records = append(records, r)
			return nil
		})
	})

	batch.Queue("COMMIT")
	err = s.pool.Quick.SendBatch(ctx, batch)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return h, records, err
}

// rebuildReplica replaces the replica. Cached reads use the old one until the new one is complete. lostCommit
// means that the database has lost the replica's last commit, which need not have created a revision.
func (s *Store) rebuildReplica(ctx context.Context, reason string, lostCommit bool) error {
	s.b.log.Info("rebuilding the local replica", "reason", reason)
	next, err := s.download(ctx, &s.Notifier)
	if err != nil {
		s.rebuildErr = fmt.Errorf("rebuild local replica: %w", err)
		s.rebuildAfter = time.Now().Add(s.b.o.Timeout)
		return s.rebuildErr
	}

	before := s.position()
	lostRevisions := next.lacksPosition(before)
	if lostRevisions {
		s.b.log.Error("PostgreSQL has lost revisions; data planes will follow its current state", "last_seen_revision", before.Revision)
	}

	after, _ := next.Position() // the replica has just been read
	lostWrites := lostRevisions || (lostCommit && after.Lineage == before.Lineage)
	if witness := s.witness.Load(); lostWrites && witness != nil {
		(*witness)(s.replica.Load(), next)
	}

	old := s.replica.Swap(next)
	s.background.Go(func() { _ = old.Close() }) // waits for its readers
	if p := s.position(); p != before {
		s.NotifyHead(p)
	}
	s.NotifyWatchers(func(string) bool { return true })
	return nil
}

// lacksPosition reports whether the previously committed position p is missing from the replica's
// history. That happens when a lagging standby is promoted.
func (r *replica) lacksPosition(p store.Position) (lost bool) {
	_ = r.ViewCached(func(tx store.Tx) error { // the replica has just been read
		lost = store.HasLost(tx, p)
		return nil
	})
	return lost
}

// OnLostWrites registers witness to be called when the database has lost commits, with the replicas from before and
// after the loss. The store blocks during the call, so witness must not use the store.
func (s *Store) OnLostWrites(witness func(before, after store.Store)) { s.witness.Store(&witness) }
