package postgres

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Listen implements cluster.Backend.
func (b *Backend) Listen(ctx context.Context, id string, wake func()) error {
	return b.withSession(ctx, "LISTEN "+notifyChannel, func(conn *pgx.Conn) error {
		wake() // pick up messages sent before LISTEN
		return keepAlive(ctx, conn, func(n *pgconn.Notification) {
			if n.Payload == id {
				wake()
			}
		})
	})
}

// Lead implements cluster.Backend with a session-level advisory lock. It polls for the lock, because a
// blocked statement would delay vacuum and would not notice a dead server.
func (b *Backend) Lead(ctx context.Context, fn func(context.Context)) error {
	// PostgreSQL before version 14 lacks idle_session_timeout, so there a frozen leader keeps the lock.
	const setup = "SELECT set_config(name, '" + leaderTimeout + "', false) FROM pg_settings WHERE name = 'idle_session_timeout'"
	return b.withSession(ctx, setup, func(conn *pgx.Conn) error {
		if err := awaitLock(ctx, conn); err != nil {
			return err
		}
		ctx, cancel := context.WithCancelCause(ctx)
		var work sync.WaitGroup
		work.Go(func() { cancel(keepAlive(ctx, conn, func(*pgconn.Notification) {})) })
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
		if err := revalidate(ctx, conn); err != nil {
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

// withSession runs setup and then fn on a dedicated connection.
func (b *Backend) withSession(ctx context.Context, setup string, fn func(*pgx.Conn) error) error {
	conn, err := pgx.ConnectConfig(ctx, b.pool.Config().ConnConfig)
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pingTimeout)
		defer cancel()
		_ = conn.Close(ctx)
	}()
	timeoutCtx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	if _, err := conn.Exec(timeoutCtx, setup); err != nil {
		return err
	}
	return fn(conn)
}

// keepAlive delivers notifications and pings the server while idle, until the connection fails or ctx
// is done.
func keepAlive(ctx context.Context, conn *pgx.Conn, notified func(*pgconn.Notification)) error {
	for {
		timeoutCtx, cancel := context.WithTimeout(ctx, pingInterval)
		n, err := conn.WaitForNotification(timeoutCtx)
		cancel()
		if err == nil {
			notified(n)
			continue
		}
		if !pgconn.Timeout(err) {
			return err
		}
		if err := revalidate(ctx, conn); err != nil {
			return err
		}
	}
}

// revalidate pings the server with the check that admitted the connection, so that no session stays on a
// primary that has become read-only.
func revalidate(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	if validate := conn.Config().ValidateConnect; validate != nil {
		return validate(ctx, conn.PgConn())
	}
	return conn.Ping(ctx)
}
