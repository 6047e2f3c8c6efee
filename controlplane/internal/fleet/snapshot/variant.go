package snapshot

import (
	"fmt"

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
}

// variantFor returns the head, and the variant of its snapshot for a node that serves the given position.
func (s *Source) variantFor(form Form, serves store.Position) (head store.Position, v variant, err error) {
	v.form = form &^ (Short | Parts) // these do not affect a snapshot
	err = s.o.Store.ViewCached(func(tx store.Tx) error {
		head = tx.Position()
		v.standing, err = store.StandingOf(tx)
		return err
	})
	if err != nil {
		return head, v, fmt.Errorf("read the store's standing: %w", err)
	}
	switch {
	case serves.Lineage == head.Lineage, v.standing == store.Confirmed:
		v.replaces = ReplacesAll
	case !serves.HasEntities() && v.standing >= store.InUse: // whatever its peers serve, or it once did
		v.replaces = ReplacesAll
	case v.standing == store.DefaultConfirmed:
		v.replaces = ReplacesDefaultWorkspace
	}
	return head, v, nil
}
