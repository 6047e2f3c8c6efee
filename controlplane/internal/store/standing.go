package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// Standing says how far data planes may rely on a store to hold the cluster's configuration. The values are stored.
type Standing uint8

// The standings, from lowest to highest.
const (
	// Lost is a New store that turned out to stand in for another one.
	Lost Standing = iota + 1
	// New is a store that may belong to a new installation, or may have replaced a lost one.
	New
	// InUse is a store that data planes follow. A stray node can no longer make it Lost.
	InUse
	// DefaultConfirmed is like Confirmed, but only for the default workspace.
	DefaultConfirmed
	// Confirmed is a store that an operator stated to be complete. Nodes of other stores follow it, whatever
	// they lose; Identity.ConfirmationFor says which.
	Confirmed
)

// LostAdvice names the acts that end the loss of a store.
const LostAdvice = "stop the control plane and run `restore`, load the whole configuration with `apply` or POST /config, " +
	"run `nodes release` to refill this store, or run `nodes release --force` to serve it as it is"

// UnexpectedAdvice names the acts that end Identity.Unexpected.
const UnexpectedAdvice = "correct store_url, stop the control plane and run `restore`, or run `nodes release --force` to serve this store as it is"

var (
	// ErrLost refuses a partial write to a Lost store.
	ErrLost = fmt.Errorf("%w: this store stands in for a lost one; %s", ErrUnavailable, LostAdvice)
	// ErrUnexpected refuses every write to a store that is Identity.Unexpected.
	ErrUnexpected = fmt.Errorf("%w: this control plane has used another store; %s", ErrUnavailable, UnexpectedAdvice)
)

const (
	// metaStanding holds the standing and the revision at which it was set.
	metaStanding = "standing"
	// metaSuccession holds the Succession.
	metaSuccession = "succession"
	// maxReplaced bounds Succession.Replaces.
	maxReplaced = 16
)

// Identity says whose configuration a store holds, as this process sees it.
type Identity struct {
	Standing Standing
	Succession
	// Unexpected means that this control plane has used another store, which this store does not replace. The flag is
	// never stored, because this store may be serving another cluster.
	Unexpected bool
	// Unsaved means that only this control plane knows yet that the store is Lost.
	Unsaved bool
}

// Succession says which stores a store stands in for, and what an operator has decided about that.
type Succession struct {
	// Replaces has the lineages of the replaced stores, in the order in which they became known.
	Replaces []string `json:"replaces,omitempty"`
	// Goal is the standing that a New or Lost store gets once nodes follow it; 0 means InUse. A Lost store that has
	// a Goal is open for refilling. Only a forced release sets Goal to Confirmed; the confirmation then holds only for
	// the nodes of the stores in Replaces.
	Goal Standing `json:"goal,omitempty"`
	// ForcedAt is the position of the last restore or forced release. Nodes that left the store before may return.
	ForcedAt Milestone `json:"forced_at,omitzero"`
}

// Milestone is a point in the history of a store.
type Milestone struct {
	Generation uint64 `json:"generation"`
	Revision   uint64 `json:"revision"`
}

// AddReplaced records that the store stands in for the one with a lineage, unless that is "".
func (s *Succession) AddReplaced(lineage string) {
	if lineage == "" || slices.Contains(s.Replaces, lineage) {
		return
	}
	kept := min(len(s.Replaces), maxReplaced-1)
	s.Replaces = append(s.Replaces[:kept:kept], lineage)
}

// Confirmation returns how much of the store an operator has stated to be complete: DefaultConfirmed, Confirmed or 0.
func (id *Identity) Confirmation() Standing {
	if stated := max(id.Standing, id.Goal); stated >= DefaultConfirmed {
		return stated
	}
	return 0
}

// ConfirmationFor returns the Confirmation if it holds for nodes that come from the store with the given lineage, or
// else 0. A confirmation holds only for the stores in Replaces, because any other store may be another cluster's. It
// holds for all stores if it comes from a restore, or from a configuration that has no other source, such as a DB-less one.
func (id *Identity) ConfirmationFor(lineage string) Standing {
	holdsForAll := id.Standing == Confirmed && id.Goal != Confirmed
	if holdsForAll || slices.Contains(id.Replaces, lineage) {
		return id.Confirmation()
	}
	return 0
}

// Distrusted reports whether this control plane treats the store as lost.
func (id *Identity) Distrusted() bool { return id.Unexpected || id.Standing == Lost }

// Refusal returns why the store takes no partial write, or nil.
func (id *Identity) Refusal() error {
	switch {
	case id.Unexpected:
		return ErrUnexpected
	case id.Standing == Lost && id.Goal == 0:
		return ErrLost
	}
	return nil
}

// IdentityOf returns the identity of a store. An empty store that is not the expected one is Lost.
func IdentityOf(tx Tx) (Identity, error) {
	id, err := storedIdentity(tx)
	head := tx.Position()
	expected := tx.ExpectedLineage()
	if err != nil || expected == "" || expected == head.Lineage {
		return id, err
	}
	named := slices.Contains(id.Replaces, expected)
	switch {
	case id.Standing == Lost, id.Standing == New && head.Revision == 0:
		id.Unsaved = !named || id.Standing == New
		id.Standing = Lost
		id.AddReplaced(expected)
	case !named:
		id.Unexpected = true
	}
	return id, nil
}

func storedIdentity(tx Tx) (id Identity, err error) {
	value, err := tx.Meta(metaSuccession)
	if err == nil {
		err = json.Unmarshal(value, &id.Succession)
	}
	if err != nil && !errors.Is(err, ErrNotFound) {
		return id, fmt.Errorf("read the store's succession: %w", err)
	}

	revision := tx.Position().Revision
	value, err = tx.Meta(metaStanding)
	switch {
	case errors.Is(err, ErrNotFound) && revision == 0:
		id.Standing = New
		return id, nil
	case errors.Is(err, ErrNotFound):
		id.Standing = InUse // a release before 0.6.0 wrote it
		return id, nil
	case err != nil:
		return id, err
	}

	var setAt uint64
	if _, err := fmt.Sscan(string(value), &id.Standing, &setAt); err != nil {
		return id, fmt.Errorf("decode the store's standing: %w", err)
	}
	if id.Standing == Lost && id.Goal == 0 && revision != setAt {
		id.Standing = New // a release before 0.6.0 has written to the store since it became Lost
	}
	return id, nil
}

// SetIdentity stores the standing and the succession.
func SetIdentity(tx WriteTx, id Identity) error {
	succession, err := json.Marshal(id.Succession)
	if err != nil {
		return err
	}
	if err := tx.SetMeta(metaSuccession, succession); err != nil {
		return err
	}
	return tx.SetMeta(metaStanding, fmt.Appendf(nil, "%d %d", id.Standing, tx.Position().Revision))
}

// Replacing returns an Edit which records that the restored store stands in for the one with a lineage.
func Replacing(lineage string) Edit {
	return func(tx WriteTx) error {
		id, err := IdentityOf(tx)
		if err != nil || lineage == tx.Position().Lineage {
			return err
		}
		id.AddReplaced(lineage)
		return SetIdentity(tx, id)
	}
}

// RefuseIfLost returns the Identity.Refusal of a store.
func RefuseIfLost(tx Tx) error {
	id, err := IdentityOf(tx)
	if err != nil {
		return err
	}
	return id.Refusal()
}

// Admit applies the store's identity to a write. A backend calls it after the write's function, and then
// commits with the Info that it returns.
func Admit(tx WriteTx, info Info, wroteEntities bool) (Info, error) {
	if !wroteEntities && !info.ForceRevision && info.Confirms == 0 {
		return info, nil
	}

	id, err := IdentityOf(tx)
	if err != nil {
		return info, err
	}

	raises := info.Confirms > id.Confirmation()
	widens := info.Confirms == Confirmed && id.Goal == Confirmed
	if id.Unexpected || (!raises && !widens) {
		if err := id.Refusal(); err != nil || tx.Position().Revision > 0 {
			return info, err
		}
		return info, SetIdentity(tx, id) // without the record, a store that has been written counts as in use
	}

	unproven := id.Standing < InUse
	info.ForceRevision = info.ForceRevision || unproven // the first configuration may be empty
	if unproven && info.Confirms == DefaultConfirmed {
		id.Goal = DefaultConfirmed // nodes may serve other workspaces
	} else {
		id.Standing = info.Confirms
		id.Goal = 0
	}
	return info, SetIdentity(tx, id)
}
