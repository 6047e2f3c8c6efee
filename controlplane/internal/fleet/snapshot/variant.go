package snapshot

import (
	"fmt"
	"math"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Replaces says what a node may give up for a snapshot, of the configuration of another store.
type Replaces uint8

// Values of Replaces.
const (
	ReplacesNothing Replaces = iota
	ReplacesDefaultWorkspace
	ReplacesAll
)

// variant is what a cached snapshot must match.
type variant struct {
	form     Form
	replaces Replaces
	// standing keeps a snapshot from before a confirmation from being sent after it.
	standing store.Standing
	forcedAt store.Milestone
}

// variantFor returns the head, and the variant of its snapshot for a node that serves the given position.
func (s *Source) variantFor(form Form, serves store.Position) (head store.Position, v variant, err error) {
	v.form = form &^ (Short | Parts) // these do not affect a snapshot
	var id store.Identity
	err = s.o.Store.ViewCached(func(tx store.Tx) error {
		head = tx.Position()
		id, err = store.IdentityOf(tx)
		return err
	})
	if err != nil {
		return head, v, fmt.Errorf("read the store's standing: %w", err)
	}

	v.standing = max(id.Standing, id.Confirmation()) // a confirmation holds although the store is not in use yet
	v.forcedAt = id.ForcedAt
	if s.o.Declared {
		v.forcedAt.Generation = math.MaxUint64
	}

	confirmed := id.ConfirmationFor(serves.Lineage)
	switch {
	case serves.Lineage == head.Lineage, confirmed == store.Confirmed:
		v.replaces = ReplacesAll
	case !serves.HasEntities() && v.standing >= store.InUse: // regardless of what the node's peers serve, or what the node served before
		v.replaces = ReplacesAll
	case confirmed == store.DefaultConfirmed:
		v.replaces = ReplacesDefaultWorkspace
	}
	return head, v, nil
}
