package store

import (
	"errors"
	"fmt"
)

// Standing says how far data planes may rely on a store to hold the cluster's configuration. It only rises,
// except from New to Lost. The values are stored.
type Standing uint8

// The standings, from lowest to highest.
const (
	// Lost is a New store that turned out to stand in for another one, which data planes still serve.
	Lost Standing = iota + 1
	// New is a store that may belong to a new installation, or may have replaced a lost one.
	New
	// InUse is a store that data planes follow. A stray node can no longer make it Lost.
	InUse
	// DefaultConfirmed is like Confirmed, but only for the default workspace.
	DefaultConfirmed
	// Confirmed is a store that an operator stated to be complete. Nodes of other stores follow it, whatever
	// they lose.
	Confirmed
)

// LostAdvice names the acts that confirm a store.
const LostAdvice = "stop the control plane and run `restore`, load the whole configuration with `apply` or POST /config, " +
	"or run `nodes release --force` to serve this store as it is"

// ErrLost refuses a partial write to a Lost store.
var ErrLost = fmt.Errorf("%w: data planes serve another store's configuration; %s", ErrUnavailable, LostAdvice)

// metaStanding holds the standing and the revision at which it was set.
const metaStanding = "standing"

// StandingOf returns the standing of a store.
func StandingOf(tx Tx) (Standing, error) {
	revision := tx.Position().Revision
	value, err := tx.Meta(metaStanding)
	switch {
	case errors.Is(err, ErrNotFound) && revision == 0:
		return New, nil
	case errors.Is(err, ErrNotFound):
		return InUse, nil // a release before 0.6.0 wrote it
	case err != nil:
		return 0, err
	}
	var standing Standing
	var setAt uint64
	if _, err := fmt.Sscan(string(value), &standing, &setAt); err != nil {
		return 0, fmt.Errorf("decode the store's standing: %w", err)
	}
	if standing == Lost && revision != setAt {
		return New, nil // such a release has written to it since
	}
	return standing, nil
}

// SetStanding stores the standing.
func SetStanding(tx WriteTx, s Standing) error {
	return tx.SetMeta(metaStanding, fmt.Appendf(nil, "%d %d", s, tx.Position().Revision))
}

// RefuseIfLost returns ErrLost if the store is Lost.
func RefuseIfLost(tx Tx) error {
	standing, err := StandingOf(tx)
	if standing == Lost {
		return ErrLost
	}
	return err
}

// Admit applies the store's standing to a write. A backend calls it after the write's function, and then
// commits with the Info that it returns.
func Admit(tx WriteTx, info Info, wroteEntities bool) (Info, error) {
	if !wroteEntities && !info.ForceRevision && info.Confirms == 0 {
		return info, nil
	}
	standing, err := StandingOf(tx)
	switch {
	case err != nil:
		return info, err
	case info.Confirms > standing:
		info.ForceRevision = info.ForceRevision || standing < InUse // the first configuration may be empty
		return info, SetStanding(tx, info.Confirms)
	case standing == Lost:
		return info, ErrLost
	case tx.Position().Revision == 0:
		return info, SetStanding(tx, standing)
	}
	return info, nil
}
