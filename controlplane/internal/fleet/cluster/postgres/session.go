package postgres

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/pgpool"
)

// Listen implements cluster.Backend.
func (b *Backend) Listen(ctx context.Context, id string, wake func()) error {
	b.pool.Listen(ctx, pgpool.ClusterChannel, func(recipient string) {
		if recipient == id {
			wake()
		}
	})
	return ctx.Err()
}

// Lead implements cluster.Backend with a session-level advisory lock. It polls for the lock, because a
// blocked statement would delay vacuum and would not notice a dead server.
func (b *Backend) Lead(ctx context.Context, fn func(context.Context)) error {
	// PostgreSQL before version 14 lacks idle_session_timeout, so there a frozen leader keeps the lock.
	const setup = "SELECT set_config(name, '" + leaderTimeout + "', false) FROM pg_settings WHERE name = 'idle_session_timeout'"
	return b.pool.Session(ctx, setup, func(conn *pgx.Conn) error {
		if err := awaitLock(ctx, conn); err != nil {
			return err
		}
		ctx, cancel := context.WithCancelCause(ctx)
		var work sync.WaitGroup
		work.Go(func() {
			err := pgpool.KeepAlive(ctx, conn, pingInterval, func(*pgconn.Notification) {})
			cancel(err)
		})
		fn(ctx)
		cancel(nil)
		work.Wait()
		return context.Cause(ctx)
	})
}

func awaitLock(ctx context.Context, conn *pgx.Conn) error {
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()

	for {
		if err := pgpool.Ping(ctx, conn); err != nil {
			return err
		}

		var locked bool
		timeoutCtx, cancel := context.WithTimeout(ctx, pingTimeout)
		err := conn.QueryRow(timeoutCtx, "SELECT pg_try_advisory_lock($1, $2)", lockClass, leaderLock).Scan(&locked)
		cancel()
		if locked || err != nil {
			return err
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
}
