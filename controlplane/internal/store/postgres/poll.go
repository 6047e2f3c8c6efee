package postgres

import (
	"context"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
)

const pollInterval = 250 * time.Millisecond

// poll keeps the replica and the health current until ctx is canceled.
func (s *Store) poll(ctx context.Context, wake <-chan struct{}) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-wake:
		}
		_ = s.refreshReplica(ctx) // Health reports a failure
	}
}

// RaiseGenerationAbove implements store.Store.
func (s *Store) RaiseGenerationAbove(floor uint64) (p store.Position, err error) {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	err = s.write(s.lifetime.Err, func(r *bolt.Replica) error {
		p, err = r.RaiseGenerationAbove(floor)
		return err
	})
	return p, err
}

// listen wakes the poll when another control plane commits. Failures only add latency.
func (s *Store) listen(ctx context.Context, wake chan<- struct{}) {
	retry := time.NewTicker(2 * pollInterval)
	defer retry.Stop()
	for {
		err := s.b.withConn(ctx, "listen to", func(conn *pgx.Conn) error { return s.receiveNotifications(ctx, conn, wake) })
		select {
		case <-ctx.Done():
			return
		case <-retry.C:
			s.b.log.Debug("reconnecting for notifications", "error", err)
		}
	}
}

func (s *Store) receiveNotifications(ctx context.Context, conn *pgx.Conn, wake chan<- struct{}) error {
	if err := s.b.exec(ctx, conn, "LISTEN "+notifyChannel); err != nil {
		return err
	}
	for {
		waiting, cancel := context.WithTimeout(ctx, s.b.o.Timeout)
		n, err := conn.WaitForNotification(waiting)
		cancel()
		if err != nil { // the connection is idle or dead
			checking, cancel := context.WithTimeout(ctx, s.b.o.Timeout)
			err = checkWritable(checking, conn.PgConn())
			cancel()
			if err != nil {
				return err
			}
		} else if n.Payload != strconv.FormatInt(s.ownToken.Load(), 10) {
			select {
			case wake <- struct{}{}:
			default:
			}
		}
	}
}
