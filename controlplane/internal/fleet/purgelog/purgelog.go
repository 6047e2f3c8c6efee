// Package purgelog keeps the latest cache purges in the store, for the nodes that missed them.
package purgelog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

const (
	// metaPurges is the key of the purge log. Control planes that predate it ignore it.
	metaPurges = "cache_purges"
	// MaxEntries bounds the log. A node that has missed more empties its caches.
	MaxEntries = 256
)

// Entry is the command of a purge.
type Entry struct {
	Target    string          `json:"target"`
	Name      string          `json:"name"`
	Arguments json.RawMessage `json:"arguments"`
	// ID identifies the purge. It is stored under the name "purge".
	ID string `json:"purge,omitempty"`
}

// Log lists the latest purges, oldest first. Their IDs are random, so that a store that lost
// writes cannot repeat one.
type Log struct {
	// Dropped is the ID of the purge before the first entry, or "" if there was none.
	Dropped string  `json:"dropped,omitempty"`
	Entries []Entry `json:"entries"`
}

// Last returns the ID of the newest purge, or "".
func (l *Log) Last() string {
	if len(l.Entries) == 0 {
		return ""
	}
	return l.Entries[len(l.Entries)-1].ID
}

// After returns the purges that follow the one with the given ID, and whether the log knows that one.
func (l *Log) After(id string) (later []Entry, known bool) {
	if i := slices.IndexFunc(l.Entries, func(e Entry) bool { return e.ID == id }); i >= 0 {
		return l.Entries[i+1:], true
	}
	return l.Entries, id == l.Dropped
}

func read(tx store.Tx) (l Log, err error) {
	b, err := tx.Meta(metaPurges)
	if errors.Is(err, store.ErrNotFound) {
		return l, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &l)
	}
	return l, err
}

// StoredLog appends to the Log in a store, and reports changes to it. It is safe for concurrent use.
type StoredLog struct {
	Store store.Store
	// OnChange is called with each new state of the log, in order.
	OnChange func(Log)

	mu sync.Mutex
	// loaded is the JSON of the log that OnChange last received.
	loaded []byte
}

// Append stores a purge.
func (s *StoredLog) Append(ctx context.Context, e Entry) error {
	_, err := s.Store.Update(ctx, store.Info{Summary: "cache purge"}, func(tx store.WriteTx) error {
		l, err := read(tx)
		if err != nil {
			return err
		}

		l.Entries = append(l.Entries, e)
		if excess := len(l.Entries) - MaxEntries; excess > 0 {
			l.Dropped = l.Entries[excess-1].ID
			l.Entries = l.Entries[excess:]
		}

		b, err := json.Marshal(l)
		if err != nil {
			return err
		}
		return tx.SetMeta(metaPurges, b)
	})
	if err != nil {
		return err
	}
	return s.Load()
}

// Load reads the log, and calls OnChange if it has changed.
func (s *StoredLog) Load() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	var b []byte
	changed := false
	err := s.Store.ViewCached(func(tx store.Tx) error {
		stored, err := tx.Meta(metaPurges)
		if err != nil {
			return err
		}
		changed = !bytes.Equal(stored, s.loaded)
		if changed {
			b = bytes.Clone(stored)
		}
		return nil
	})
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read cache purges: %w", err)
	}
	if !changed {
		return nil
	}

	var l Log
	if err := json.Unmarshal(b, &l); err != nil {
		return fmt.Errorf("read cache purges: %w", err)
	}

	s.loaded = b
	s.OnChange(l)
	return nil
}
