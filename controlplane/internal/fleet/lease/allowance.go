package lease

import (
	"context"
	"hash/maphash"
	"slices"
	"time"

	client "github.com/sluice-gateway/sluice/shared/pdk/lease"
	"github.com/sluice-gateway/sluice/shared/percpu"
)

// recallFactor starts a recall when others' allowances are that many times the free quota. Allowances
// that all nodes got at the start of a window reach it when half of the limit is used.
const recallFactor = 4

// allowanceOf returns the size of one node's allowance: half of its part of the free quota, and at least 1
// while less than half of the limit is used.
func allowanceOf(limit, usage, allowances uint64, nodes int) uint64 {
	free := min(excess(limit, usage+allowances), MaxCount)
	size := free / uint64(2*max(1, nodes))
	if size == 0 && 2*usage < limit {
		return min(1, free)
	}
	return size
}

// recall marks the allowances of a group's windows, except one, as recalled. It reports whether any was not yet.
func recall(family []*window, except *share, now time.Time) (started bool) {
	for _, w := range family {
		for i := range w.Shares {
			s := &w.Shares[i]
			if s != except && s.allowance > 0 && s.recalledAt == 0 {
				s.recalledAt = now.UnixMilli()
				started = true
			}
		}
	}
	return started
}

// reclaimLocked frees the allowances whose nodes have not answered a recall, and reports whether there
// were any. A small part of one allowance of each process counts as used, until it reports again.
func (b *QuotaTable) reclaimLocked(family []*window, limit uint64, now time.Time) (reclaimed bool) {
	overdue := now.Add(-client.RecallTimeout).UnixMilli()
	var charged []uint64
	for _, w := range family {
		for i := range w.Shares {
			s := &w.Shares[i]
			if s.recalledAt == 0 || s.recalledAt > overdue {
				continue
			}
			if !slices.Contains(charged, s.holder) {
				charged = append(charged, s.holder)
				loss := min(s.allowance, limit/client.LossDivisor)
				s.Taken += loss
				w.Total += loss
			}
			s.allowance = 0
			s.recalledAt = 0
			b.markUnsavedLocked(w)
			reclaimed = true
		}
	}
	return reclaimed
}

// Release implements Ledger. It never fails.
func (b *QuotaTable) Release(_ context.Context, process string) error {
	holder := maphash.String(b.seed, process)
	for i := range percpu.Paced(len(b.shards)) {
		b.releaseInShard(&b.shards[i], holder)
	}
	return nil
}

func (b *QuotaTable) releaseInShard(s *shard, holder uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, w := range s.windows {
		for i := range w.Shares {
			if own := &w.Shares[i]; own.holder == holder {
				own.allowance = 0
				own.recalledAt = 0
			}
		}
	}
}
