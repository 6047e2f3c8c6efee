package lease

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/percpu"
)

const (
	// goneAfter is how long a process must be disconnected before its shares are folded.
	goneAfter = time.Minute
	// RecentSeconds is how long a report protects its share from Ledger.FoldExcept, whose caller may not know
	// a new process yet.
	RecentSeconds = 30
	// UnfoldableSeconds is the same for a node of 0.7.0 or earlier, whose usage counts again if it returns later.
	UnfoldableSeconds = 86400
	// watchInterval is the time between two looks at the connected processes.
	watchInterval = 5 * time.Second
	// foldInterval is the time between two folds while no process goes. They find the processes that came and went unseen.
	foldInterval = 10 * time.Minute
)

// Release implements Ledger. It never fails.
func (b *QuotaTable) Release(_ context.Context, process string) error {
	holder := maphash.String(b.seed, process)
	b.fold(func(s *share) bool { return s.holder == holder })
	return nil
}

// FoldExcept implements Ledger. It never fails. A restored share has no holder until its process reports again.
func (b *QuotaTable) FoldExcept(_ context.Context, processes []string) error {
	live := make(map[uint64]bool, len(processes))
	for _, process := range processes {
		live[maphash.String(b.seed, process)] = true
	}
	now := b.now().Unix()
	b.fold(func(s *share) bool {
		protection := int64(UnfoldableSeconds)
		if s.Foldable {
			protection = RecentSeconds
		}
		return !live[s.holder] && s.LastReport < now-protection
	})
	return nil
}

func (b *QuotaTable) fold(isGone func(*share) bool) {
	for i := range percpu.Paced(len(b.shards)) {
		b.foldShard(&b.shards[i], isGone)
	}
}

func (b *QuotaTable) foldShard(s *shard, isGone func(*share) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, w := range s.windows {
		if changed := w.fold(isGone); changed {
			b.markUnsavedLocked(w)
		}
	}
}

// Folder folds the shares of processes that have been disconnected for goneAfter. Only the leader runs one.
type Folder struct {
	Ledger Ledger
	// Connected lists the processes that are connected to any control plane.
	Connected func() []string
	Logger    hclog.Logger
}

// Run folds until ctx is done. Time counts as a process's absence only while Run is watching, so an outage of
// the control plane folds nothing.
func (f Folder) Run(ctx context.Context) error {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	// missed has how long each live process has been absent.
	missed := map[string]time.Duration{}
	untilFold := goneAfter
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		untilFold -= watchInterval
		for process := range missed {
			missed[process] += watchInterval
		}
		for _, process := range f.Connected() {
			missed[process] = 0
		}
		known := len(missed)
		maps.DeleteFunc(missed, func(_ string, absence time.Duration) bool { return absence > goneAfter })
		if len(missed) == known && untilFold > 0 {
			continue
		}
		untilFold = foldInterval
		err := f.Ledger.FoldExcept(ctx, slices.Collect(maps.Keys(missed)))
		if err != nil && ctx.Err() == nil {
			f.Logger.Warn("could not fold the quota entries of past nodes", "error", err)
			untilFold = goneAfter
		}
	}
}
