package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
)

// maxLockWait bounds the wait for another control plane's write, which may be a bulk load.
const maxLockWait = time.Minute

// slowWriteThreshold is the threshold above which a write logs a timing breakdown.
const slowWriteThreshold = 50 * time.Millisecond

// Update implements store.Store. Writers that wait together share one PostgreSQL transaction.
//
//nolint:contextcheck // one caller's context must not abort the shared transaction
func (s *Store) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	if info.DryRun {
		return s.dryRun(ctx, func(r *replica) (store.Position, error) { return r.Update(ctx, info, fn) })
	}

	return s.queue.Do(&store.Request{Ctx: ctx, Info: info, Fn: fn}, &s.writeMu, func(batch []*store.Request) error {
		abandoned := func() error {
			if slices.ContainsFunc(batch, func(r *store.Request) bool { return r.Ctx.Err() == nil }) {
				return nil
			}
			return ctx.Err()
		}

		err := s.write(abandoned, func(r *bolt.Replica) error { return r.Run(batch) })
		if errors.Is(err, store.ErrUnavailable) {
			for _, r := range batch {
				r.Err = r.Ctx.Err() // discard the function's error: a result such as "already deleted" may depend on a lost commit
			}
		}
		return err
	})
}

// Load implements store.Store.
//
//nolint:contextcheck // canceling a commit would leave its outcome unknown
func (s *Store) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (p store.Position, err error) {
	if info.DryRun {
		return s.dryRun(ctx, func(r *replica) (store.Position, error) { return r.Load(ctx, info, fn) })
	}

	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	err = s.write(ctx.Err, func(r *bolt.Replica) error {
		p, err = r.Load(ctx, info, fn)
		return err
	})
	return p, err
}

// dryRun runs fn on an up-to-date replica, without a lock or a connection.
func (s *Store) dryRun(ctx context.Context, fn func(*replica) (store.Position, error)) (p store.Position, err error) {
	if _, err := s.Sync(ctx); err != nil {
		return p, err
	}

	err = s.withReplica(func(r *replica) error {
		p, err = fn(r)
		return err
	})
	return p, err
}

// write runs fn on an up-to-date replica under the write lock, and sends its commit to PostgreSQL. The
// abandoned callback returns an error once no caller waits for the result. The caller must hold
// s.writeMu.
func (s *Store) write(abandoned func() error, fn func(*bolt.Replica) error) error {
	ctx := context.WithoutCancel(s.lifetime) // Close lets a running transaction finish
	began := time.Now()
	conn, h, err := s.begin(s.lifetime, abandoned)
	if err != nil {
		return err
	}
	locked := time.Now()
	defer s.releaseConn(ctx, conn)

	j := s.b.newJournal(ctx, conn.Conn, h.commitID)
	defer j.keepAlive()()
	if err := s.catchUp(ctx, h); err != nil {
		return err
	}

	if err := s.lockReplica(ctx); err != nil {
		return err
	}
	defer s.unlockReplica()
	r := s.replica.Load()
	if r.lastCommit != h.commitID {
		return unavailableError(errors.New("the connection with the write lock was lost"))
	}

	s.ownToken.Store(j.id.token)
	caughtUp := time.Now()
	err = r.Journaled(j, func() error { return fn(r.Replica) })
	if time.Since(began) >= slowWriteThreshold {
		s.b.log.Debug("slow write", "lock_ms", locked.Sub(began).Milliseconds(), "catch_up_ms", caughtUp.Sub(locked).Milliseconds(),
			"local_ms", (time.Since(caughtUp) - j.sending).Milliseconds(), "commit_ms", j.sending.Milliseconds())
	}

	switch {
	case j.err != nil:
		s.lastWrite.set(j.err)
		s.pool.Doubt() // the server may no longer be the primary
	case j.committed && err == nil:
		_ = s.recordOutcome(ctx, nil) // mark the store available now instead of at the next poll
		s.lastWrite.set(nil)
		s.replica.Store(&replica{r.Replica, j.id})
		s.confirmed = j.id
	case j.committed: // the next poll fetches the commit
		return fmt.Errorf("%w: the write was committed, but the local replica failed: %s", store.ErrUnavailable, err.Error())
	case r.ReadOnly() != nil:
		s.replica.Store(&replica{Replica: r.Replica}) // the next poll rebuilds it
	case err == nil && s.confirmed != h.commitID:
		return s.confirmReplication(j, h.commitID)
	}
	return err
}

// confirmReplication waits until the synchronous standbys have a commit. A commit that timed out may exist only on
// the primary. A retry of that write then changes nothing, and without this wait it would be
// acknowledged although it is not replicated.
func (s *Store) confirmReplication(j *journal, id commitID) error {
	// PostgreSQL waits for standbys only in a transaction that writes, so run a no-op UPDATE.
	err := unavailableError(j.exec(fmt.Sprintf("ROLLBACK; UPDATE sluice.commits SET token = token WHERE seq = %d", id.seq)))
	s.lastWrite.set(err)
	if err == nil {
		s.confirmed = id
	}
	return err
}

// writeConn is the writer's connection, with the function that returns it to the pool.
type writeConn struct {
	*pgx.Conn
	release func()
}

// begin waits for the write lock in short attempts, to distinguish a busy lock from a hung server.
func (s *Store) begin(ctx context.Context, abandoned func() error) (conn *writeConn, h head, err error) {
	for deadline := time.Now().Add(maxLockWait); time.Now().Before(deadline); {
		if err := s.checkUsable(); err != nil {
			return nil, h, err
		}
		if err := abandoned(); err != nil {
			return nil, h, err
		}

		err = s.retryOnDeadConn(ctx, func(ctx context.Context) (err error) {
			conn, h, err = s.tryLock(ctx)
			return err
		})
		if err == nil {
			return conn, h, nil
		}
		if !errors.Is(err, errBusy) {
			return nil, h, s.recordOutcome(ctx, err)
		}
	}

	s.lastWrite.set(errBusy)
	return nil, h, errBusy
}

// tryLock begins a transaction, takes the write lock and reads the head, in one round trip.
func (s *Store) tryLock(ctx context.Context) (conn *writeConn, h head, err error) {
	conn = &writeConn{}
	if conn.Conn, conn.release, err = s.pool.Write.Acquire(ctx); err != nil {
		return nil, h, err
	}

	batch := &pgx.Batch{}
	at := s.replica.Load().lastCommit
	batch.Queue("BEGIN")

	batch.Queue("SELECT pg_advisory_xact_lock" + writeLock).QueryRow(func(row pgx.Row) error {
		err := row.Scan(nil)
		if sqlState(err) == lockNotAvailable {
			return errBusy
		}
		return err
	})

	batch.Queue(selectHead, at.seq, at.token).QueryRow(h.scan)
	if err := conn.SendBatch(ctx, batch).Close(); err != nil {
		s.releaseConn(ctx, conn)
		return nil, h, err
	}
	return conn, h, nil
}

// releaseConn rolls back an unfinished transaction. If that fails, the pool closes the connection.
func (s *Store) releaseConn(ctx context.Context, conn *writeConn) {
	if conn.PgConn().TxStatus() != 'I' { // 'I' is idle: no transaction is open
		_ = s.b.exec(ctx, conn.Conn, "ROLLBACK")
	}
	conn.release()
}
