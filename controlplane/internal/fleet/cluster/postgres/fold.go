package postgres

import (
	"context"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/lease"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// foldPage bounds the rows that one statement folds, and so how long it blocks grants.
const foldPage = 256

// Release implements lease.Ledger. It only records the process. Its shares are folded by later requests, or by FoldExcept.
func (l *Leases) Release(ctx context.Context, process string) error {
	ctx, cancel := context.WithTimeout(ctx, leaseTimeout)
	defer cancel()
	_, err := l.pool.Leases.Exec(ctx, "INSERT INTO sluice.cluster_stopped_holders VALUES ($1) ON CONFLICT DO NOTHING", holderOf(process))
	if err != nil {
		return fmt.Errorf("release allowances: %w: %w", store.ErrUnavailable, err)
	}
	return nil
}

// FoldExcept implements lease.Ledger. It leaves out the rows that a request has locked.
func (l *Leases) FoldExcept(ctx context.Context, processes []string) error {
	hasV4, err := l.hasLeaseV4(ctx)
	if err != nil {
		return fmt.Errorf("fold shares: %w", err)
	}
	if !hasV4 {
		return nil // cluster_lease_v3 would count a process again if it returns
	}
	live := make([]string, len(processes))
	for i, process := range processes {
		live[i] = holderOf(process)
	}
	for after := []byte{}; after != nil; {
		after, err = l.foldAfter(ctx, after, live)
		if err != nil {
			return fmt.Errorf("fold shares: %w", err)
		}
	}
	return nil
}

// foldAfter folds a page of the rows after a key. It returns the page's last key, or nil if it is empty.
func (l *Leases) foldAfter(ctx context.Context, after []byte, live []string) (last []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	err = l.pool.Slow.QueryRow(ctx, `
		WITH page AS (
			SELECT key FROM sluice.cluster_leases WHERE key > $1 ORDER BY key LIMIT $2
		), locked AS (
			SELECT key, shares - $3::text[] AS others FROM sluice.cluster_leases
			WHERE key = ANY (ARRAY(SELECT key FROM page)) AND shares - $3::text[] <> '{}' FOR UPDATE SKIP LOCKED
		), gone AS (
			SELECT locked.key, array_agg(s.key) AS holders, coalesce(sum((s.value ->> 3)::bigint), 0) AS unused
			FROM locked, jsonb_each(others) s
			WHERE coalesce((s.value ->> 4)::bigint, 0) < extract(epoch FROM now()) - CASE WHEN s.value ->> 7 = '1' THEN $4::int ELSE $5::int END
			GROUP BY locked.key
		), folded AS (
			UPDATE sluice.cluster_leases l SET shares = l.shares - gone.holders, total = l.total - gone.unused FROM gone WHERE l.key = gone.key
		)
		SELECT (SELECT key FROM page ORDER BY key DESC LIMIT 1)`, after, foldPage, live, lease.RecentSeconds, lease.UnfoldableSeconds).Scan(&last)
	return last, err
}
