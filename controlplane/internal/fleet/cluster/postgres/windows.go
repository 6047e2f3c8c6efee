package postgres

import (
	"context"
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/lease"
)

// Windows implements lease.Archive for the table of Leases. Import needs that table to exist.
type Windows struct{ u *Usage }

var _ lease.Archive = Windows{}

// Windows returns the ledger's quota windows.
func (u *Usage) Windows() Windows { return Windows{u} }

// windowRow is a row of cluster_leases. A share has [used, taken, sequence, unused, time of the report,
// allowance, time of its recall, foldable], of which older releases write fewer and newer ones more.
type windowRow struct {
	Key, Group                     []byte
	End, LastRequest, Total, Quota int64
	Denied, Long                   bool
	Shares                         map[string][]int64
}

// selectWindows reads windowRows. It goes through JSON for the columns that older releases lack.
const selectWindows = `SELECT key, (j ->> 'group_key')::bytea, window_end, floor(extract(epoch FROM asked_at))::int8, total, quota, denied,
	coalesce((j ->> 'long_window')::boolean, false), shares FROM sluice.cluster_leases l, to_jsonb(l) j `

func shareName(process uint64) string { return fmt.Sprintf("%016x", process) }

func digestOf(sum []byte) [2]uint64 {
	if len(sum) != 16 {
		return [2]uint64{}
	}
	return [2]uint64{binary.BigEndian.Uint64(sum), binary.BigEndian.Uint64(sum[8:])}
}

func sumOf(digest [2]uint64) []byte {
	if digest == [2]uint64{} {
		return nil
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, digest[0]), digest[1])
}

func (r *windowRow) saved() (lease.Saved, error) {
	w := lease.Saved{
		Key:         digestOf(r.Key),
		Group:       digestOf(r.Group),
		End:         r.End,
		LastRequest: r.LastRequest,
		Total:       uint64(r.Total),
		Limit:       uint64(r.Quota),
		Denied:      r.Denied,
		Long:        r.Long,
	}

	for name, stored := range r.Shares {
		process, err := strconv.ParseUint(name, 16, 64)
		if err != nil {
			return w, fmt.Errorf("share of quota window %x: %w", r.Key, err)
		}

		values := [8]int64{4: r.LastRequest}
		copy(values[:], stored)
		used := values[0]
		knowsUnused := len(stored) > 3 && values[2] > 0 // an imported share has no sequence number
		if knowsUnused {
			used = max(used, values[1]-values[3]) // a grant for a waiting request is used, even if no report says so
		}
		w.Shares = append(w.Shares, lease.SavedShare{
			Process:    process,
			Used:       uint64(used),
			Taken:      uint64(values[1]),
			LastReport: values[4],
			Foldable:   values[7] == 1,
		})
	}

	return w, nil
}

func (w Windows) read(ctx context.Context, clause string, args ...any) ([]lease.Saved, error) {
	rows, _ := w.u.pool.Query(ctx, selectWindows+clause, args...)
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (lease.Saved, error) {
		r, err := pgx.RowToStructByPos[windowRow](row)
		if err != nil {
			return lease.Saved{}, err
		}
		return r.saved()
	})
}

// Export implements lease.Archive.
func (w Windows) Export(ctx context.Context, fn func([]lease.Saved) error) error {
	if exists, err := w.u.hasTable(ctx, "sluice.cluster_leases"); err != nil || !exists {
		return err
	}
	for after := []byte{}; ; {
		page, err := w.read(ctx, `WHERE key > $1 AND window_end >= extract(epoch FROM now()) ORDER BY key LIMIT $2`, after, exportRows)
		if err != nil || len(page) == 0 {
			return err
		}
		after = sumOf(page[len(page)-1].Key)
		if err := fn(page); err != nil {
			return err
		}
	}
}

// Import implements lease.Archive.
func (w Windows) Import(ctx context.Context, windows []lease.Saved) error {
	var keys [][]byte
	for i := range windows {
		keys = append(keys, sumOf(windows[i].Key))
	}

	stored, err := w.read(ctx, `WHERE key = ANY ($1)`, keys)
	if err != nil {
		return err
	}

	byKey := map[[2]uint64]*lease.Saved{}
	for i := range stored {
		byKey[stored[i].Key] = &stored[i]
	}

	var batch pgx.Batch
	var lastEnd int64
	for i := range windows {
		if old := byKey[windows[i].Key]; old == nil || windows[i].Supersedes(old) {
			queueWindow(&batch, &windows[i])
			lastEnd = max(lastEnd, windows[i].End)
		}
	}

	batch.Queue(`UPDATE sluice.ledger SET imported_until = greatest(imported_until, $1)`, lastEnd)
	return pgx.BeginFunc(ctx, w.u.pool, func(tx pgx.Tx) error { return tx.SendBatch(ctx, &batch).Close() })
}

func queueWindow(batch *pgx.Batch, w *lease.Saved) {
	count := func(n uint64) int64 { return int64(min(n, lease.MaxCount)) }
	shares := map[string][]int64{}
	for _, s := range w.Shares {
		values := []int64{count(s.Used), count(s.Taken), 0, 0, s.LastReport}
		if s.Foldable {
			values = append(values, 0, 0, 1)
		}
		shares[shareName(s.Process)] = values
	}
	batch.Queue(`INSERT INTO sluice.cluster_leases AS l (key, group_key, window_end, asked_at, total, quota, denied, long_window, shares)
		VALUES ($1, $2, $3, to_timestamp($4::int8), $5, $6, $7, $8, $9)
		ON CONFLICT (key) DO UPDATE SET group_key = $2, asked_at = excluded.asked_at, total = $5, quota = $6, denied = $7,
			long_window = l.long_window OR $8, shares = $9`,
		sumOf(w.Key), sumOf(w.Group), w.End, w.LastRequest, count(w.Total), count(w.Limit), w.Denied, w.Long, shares)
}
