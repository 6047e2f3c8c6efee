package lostwrites

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// maxLoggedIDs bounds the IDs in the log entry about repeated deletions.
const maxLoggedIDs = 10

// Revoker deletes what gives a client access.
type Revoker interface {
	// RevokesAccess reports whether deleting an entity of a kind takes a client's access away.
	RevokesAccess(kind string) bool
	// RepeatDeletions deletes the entities that find returns, by kind, and what depends on them. It makes one revision.
	RepeatDeletions(ctx context.Context, find func(store.Tx) (map[string][]string, error)) (store.Position, error)
}

// lostRevocations returns the entities that a replica has deleted after the fork, and that give access. Only its own
// change log counts: a comparison cannot always tell a lost deletion from a later sign-up, and a node may lie.
func (f *Finder) lostRevocations(had store.Tx, fork uint64) (map[key]bool, error) {
	deleted := map[key]bool{}
	err := had.History(fork+1, had.Position().Revision, func(set *store.ChangeSet) bool {
		for _, c := range set.Changes {
			if c.Op != store.Delete {
				delete(deleted, key{c.Kind, c.ID})
			} else if f.o.Revoker.RevokesAccess(c.Kind) {
				deleted[key{strings.Clone(c.Kind), strings.Clone(c.ID)}] = true
			}
		}
		return true
	})
	if errors.Is(err, store.ErrCompacted) { // the deletions are only listed
		return nil, nil
	}
	return deleted, err
}

// repeatRevocations deletes again what a witnessed loss has brought back.
func (f *Finder) repeatRevocations(ctx context.Context, w witnessedLoss) error {
	if len(w.revoked) == 0 {
		return nil
	}

	var due map[string][]string
	p, err := f.o.Revoker.RepeatDeletions(ctx, func(tx store.Tx) (_ map[string][]string, err error) {
		due, err = w.dueDeletions(tx)
		return due, err
	})
	if err != nil {
		f.o.Logger.Error("cannot repeat the lost deletions; data planes stay held", "error", err)
		return err
	}

	for kind, ids := range due {
		f.o.Logger.Warn("repeated the deletions that the store had lost",
			"kind", kind,
			"count", len(ids),
			"first_ids", strings.Join(ids[:min(len(ids), maxLoggedIDs)], ","),
			"undo", fmt.Sprintf("sluice rollback --only %d", p.Revision),
		)
	}
	return nil
}

// dueDeletions returns the IDs, by kind, of the revoked entities that the store has.
func (w witnessedLoss) dueDeletions(tx store.Tx) (map[string][]string, error) {
	if accepted, err := isAccepted(tx, w.Served); accepted || err != nil {
		return nil, err
	}

	// If another control plane has been faster, an operator may have undone its deletion.
	repeated := map[key]bool{}
	err := tx.History(w.fork+1, tx.Position().Revision, func(set *store.ChangeSet) bool {
		for _, c := range set.Changes {
			if c.Op == store.Delete && w.revoked[key{c.Kind, c.ID}] {
				repeated[key{strings.Clone(c.Kind), strings.Clone(c.ID)}] = true
			}
		}
		return true
	})
	if err != nil && !errors.Is(err, store.ErrCompacted) {
		return nil, err
	}

	due := map[string][]string{}
	for k := range w.revoked {
		o, err := readEntity(tx, k)
		if err != nil {
			return nil, err
		}
		if o != nil && !repeated[k] && !isExpired(o) {
			due[k.kind] = append(due[k.kind], k.id)
		}
	}
	return due, nil
}

// isAccepted reports whether an operator has chosen the store over the position served, with a restore or a release.
// Those set the generation to the current time, whereas a control plane that has witnessed the loss adds only 1.
func isAccepted(tx store.Tx, served store.Position) (bool, error) {
	id, err := store.IdentityOf(tx)
	head := tx.Position()
	return head.Lineage != served.Lineage || head.Generation > served.Generation+1 || id.ForcedAt.Generation > served.Generation, err
}
