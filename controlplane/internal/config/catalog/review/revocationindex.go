package review

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// rebuildSlack is the number of grants by which a RevocationIndex may grow beyond twice its first size. It is then
// built again, to drop the revisions that the history no longer has.
const rebuildSlack = 10_000

// RevocationIndex remembers which revisions of one store ended which grants, so that a review reads only the part of
// the history that is new since the last one. It is safe for concurrent use.
type RevocationIndex struct {
	kinds *model.Kinds

	mu sync.Mutex
	// upTo is the last position that was read, or zero if losses is incomplete.
	upTo   store.Position
	losses []loss
	// size is the number of grants in losses, and maxSize the number above which they are read again.
	size, maxSize int
}

// loss holds the grants that one revision ended.
type loss struct {
	revision uint64
	grants   []grant
}

// NewRevocationIndex returns an empty index. kinds must include those of each Reviewer that uses it.
func NewRevocationIndex(kinds *model.Kinds) *RevocationIndex { return &RevocationIndex{kinds: kinds} }

// find returns the revisions that ended a wanted grant, oldest first. The history may have dropped some of them.
func (x *RevocationIndex) find(ctx context.Context, tx store.Tx, isWanted func(grant) bool) (revisions []uint64, _ error) {
	x.mu.Lock()
	defer x.mu.Unlock()

	err := x.update(ctx, tx)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		x.upTo = store.Position{}
		return nil, err
	}
	x.upTo = tx.Position()

	for _, l := range x.losses {
		if slices.ContainsFunc(l.grants, isWanted) {
			revisions = append(revisions, l.revision)
		}
	}
	return revisions, nil
}

func (x *RevocationIndex) update(ctx context.Context, tx store.Tx) error {
	add := func(set *store.ChangeSet) bool {
		x.add(set)
		return ctx.Err() == nil
	}
	if x.size <= x.maxSize && x.leadsTo(tx) {
		return tx.History(x.upTo.Revision+1, tx.Position().Revision, add)
	}

	x.losses = nil
	x.size = 0
	err := history.EachRetained(tx, add)
	x.maxSize = 2*x.size + rebuildSlack
	return err
}

// leadsTo reports whether the log of tx continues from what was read. It does not after a restore or lost writes.
func (x *RevocationIndex) leadsTo(tx store.Tx) bool {
	if !store.SameHistory(x.upTo, tx.Position()) {
		return false
	}
	root, known := store.RootAt(tx, x.upTo.Revision)
	return known && root == x.upTo.Root
}

func (x *RevocationIndex) add(set *store.ChangeSet) {
	if grants := grantsEndedBy(x.kinds, set); len(grants) > 0 {
		x.losses = append(x.losses, loss{set.To.Revision, grants})
		x.size += len(grants)
	}
}
