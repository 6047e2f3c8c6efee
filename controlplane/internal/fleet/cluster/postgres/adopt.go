package postgres

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/lease"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// adoptingLeases renames a process's imported shares before each call. See lease.PlainProcessHash.
type adoptingLeases struct {
	*Leases
	until int64 // the Unix time at which the last imported window ends
}

// Adopting returns the ledger through which nodes must lease, so that what they report again after a restore
// is not counted twice. The tables of Usage must exist.
func (l *Leases) Adopting(ctx context.Context) (lease.Ledger, error) {
	a := adoptingLeases{Leases: l}
	// Only a restore changes imported_until, and no control plane runs during one.
	if err := l.pool.Slow.QueryRow(ctx, `SELECT imported_until FROM sluice.ledger`).Scan(&a.until); err != nil {
		return nil, fmt.Errorf("read the ledger: %w", err)
	}
	return a, nil
}

// LeaseAll implements lease.Ledger.
func (a adoptingLeases) LeaseAll(ctx context.Context, holder lease.Holder, nodes int, requests []lease.Request) ([]lease.Grant, error) {
	if time.Now().Unix() <= a.until {
		if err := a.adopt(ctx, holder.Process, requests); err != nil {
			return nil, fmt.Errorf("lease: %w: %w", store.ErrUnavailable, err)
		}
	}
	return a.Leases.LeaseAll(ctx, holder, nodes, requests)
}

func (a adoptingLeases) adopt(ctx context.Context, process string, requests []lease.Request) error {
	var keys [][]byte
	var names []string
	mac := hmac.New(sha256.New, a.o.Key)
	for i := range requests {
		r := &requests[i]
		if sum := r.Sum(mac, process); sum != nil {
			keys = append(keys, r.Sum(mac, r.Counter))
			names = append(names, hex.EncodeToString(sum[:8]))
		}
	}

	ctx, cancel := context.WithTimeout(ctx, leaseTimeout)
	defer cancel()

	// Rows are locked in order, as for a lease.
	_, err := a.pool.Leases.Exec(ctx,
		`UPDATE sluice.cluster_leases l SET shares = (l.shares - found.name) || jsonb_build_object($1::text, l.shares -> found.name)
		FROM (
			SELECT c.key, u.name FROM unnest($2::bytea[], $3::text[]) u (key, name) JOIN sluice.cluster_leases c USING (key)
			WHERE c.shares ? u.name AND NOT c.shares ? $1 ORDER BY c.key FOR UPDATE OF c
		) found WHERE l.key = found.key AND l.shares ? found.name`, holderOf(process), keys, names)
	return err
}
