package query

import "github.com/sluice-gateway/sluice/controlplane/internal/store"

// replayKind brings an index in memory up to date: it passes the versions of a kind's entities that have gone since a
// position to remove, and the new ones to add. It returns the position that it has reached. If that is not the
// transaction's, the index must be rebuilt.
func replayKind(tx store.Tx, kind string, at store.Position, remove, add func(id string, body []byte)) store.Position {
	head := tx.Position()
	entities, err := tx.Count(kind)
	isCheaper := err == nil && store.SameHistory(at, head) && head.Revision < at.Revision+uint64(entities)
	if !isCheaper {
		return at
	}

	_ = tx.ChangeSets(at.Revision, func(set *store.ChangeSet) bool { // a failure leaves the position behind
		if set.Omitted || !set.Reversible || set.From != at {
			return false
		}

		for _, change := range set.Changes {
			if change.Kind != kind {
				continue
			}
			if change.Before != nil {
				remove(change.ID, change.Before)
			}
			if change.Op == store.Put {
				add(change.ID, change.Body)
			}
		}

		at = set.To
		return true
	})
	return at
}
