package access

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Snapshot is who may use a store's Admin API: its tokens, users, roles and groups, by kind and ID.
type Snapshot map[string]map[string][]byte

// snapshotKinds has the function that stores a record of each kind with its indexes.
var snapshotKinds = map[string]func(tx store.WriteTx, id string, body []byte) error{
	KindTokens: decodeAndPut(func(tx store.WriteTx, _ string, t *Token) error { return t.put(tx) }),
	KindUsers:  decodeAndPut(func(tx store.WriteTx, _ string, u *User) error { return u.put(tx) }),
	KindRoles:  decodeAndPut(func(tx store.WriteTx, _ string, r *RBACRole) error { return r.putAs(tx, KindRoles, r) }),
	KindGroups: decodeAndPut(func(tx store.WriteTx, _ string, g *Group) error { return g.putAs(tx, KindGroups, g) }),

	kindSessions:   decodeAndPut(func(tx store.WriteTx, _ string, s *session) error { return s.put(tx) }),
	kindIdentities: decodeAndPut(func(tx store.WriteTx, userID string, i *Identity) error { return i.put(tx, userID) }),
}

func decodeAndPut[T any](put func(store.WriteTx, string, *T) error) func(store.WriteTx, string, []byte) error {
	return func(tx store.WriteTx, id string, body []byte) error {
		v := new(T)
		if err := json.Unmarshal(body, v); err != nil {
			return err
		}
		return put(tx, id, v)
	}
}

// ReadSnapshot copies the records out of a store.
func ReadSnapshot(tx store.Tx) (Snapshot, error) {
	s := Snapshot{}
	for kind := range snapshotKinds {
		s[kind] = map[string][]byte{}
		if err := tx.List(kind, "", math.MaxInt, func(id string, body []byte) bool {
			s[kind][strings.Clone(id)] = bytes.Clone(body)
			return true
		}); err != nil {
			return nil, fmt.Errorf("read %s: %w", kind, err)
		}
	}
	return s, nil
}

// Write replaces a store's records. It deletes what the snapshot lacks.
func (s Snapshot) Write(tx store.WriteTx) error {
	old, err := ReadSnapshot(tx)
	if err != nil {
		return err
	}

	for kind, put := range snapshotKinds {
		for id := range old[kind] {
			if err := tx.DeleteLocal(kind, id); err != nil {
				return fmt.Errorf("delete %s %s: %w", kind, id, err)
			}
		}
		for id, body := range s[kind] {
			if err := put(tx, id, body); err != nil {
				return fmt.Errorf("write %s %s: %w", kind, id, err)
			}
		}
	}
	return nil
}
