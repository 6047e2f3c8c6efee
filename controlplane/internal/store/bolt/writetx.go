package bolt

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sort"

	"go.etcd.io/bbolt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

var errEmptyName = errors.New("kinds, ids, indexes and their keys must not be empty")

// maxKeyBytes is bbolt's maximum key size.
const maxKeyBytes = bbolt.MaxKeySize

// writeTx implements store.WriteTx.
type writeTx struct {
	*tx
	// wroteEntities is set by Put and Delete.
	wroteEntities bool
}

func (w *writeTx) Put(kind, id string, body []byte, indexes []store.Index) error {
	w.wroteEntities = true
	return w.put(bucketEntity, bucketLocal, kind, id, body, indexes)
}

func (w *writeTx) PutLocal(kind, id string, body []byte, indexes []store.Index) error {
	return w.put(bucketLocal, bucketEntity, kind, id, body, indexes)
}

// put writes an entity to the top-level bucket top. It fails if the top-level bucket other has entities
// of the same kind.
func (w *writeTx) put(top, other []byte, kind, id string, content []byte, indexes []store.Index) error {
	if err := checkNames(kind, id, indexes); err != nil {
		return err
	}
	indexes = distinctIndexes(indexes)
	if w.table(other, kind).count() > 0 {
		return fmt.Errorf("put %s: %w", kind, store.ErrWrongKind)
	}

	for i := range indexes {
		if !indexes[i].Exclusive {
			continue
		}
		if owner := w.table(bucketUnique, indexes[i].Name).get(w.sealer.indexKey(indexes[i].Name, indexes[i].Key)); owner != nil && string(owner) != id {
			return &store.ConflictError{Index: indexes[i].Name, Key: indexes[i].Key, ID: string(owner)}
		}
	}

	entities := w.table(top, kind)
	value := encodeEntity(content, indexes)
	old := entities.get(id)
	if bytes.Equal(old, value) {
		return nil
	}

	if err := w.unindex(id, old); err != nil {
		return fmt.Errorf("put %s %s: %w", kind, id, err)
	}
	for i := range indexes {
		w.updateIndexEntry(indexes[i], id, true)
	}
	entities.set(id, value)
	return nil
}

// distinctIndexes returns the entries without duplicates.
func distinctIndexes(indexes []store.Index) []store.Index {
	seen := map[store.Index]bool{}
	return slices.DeleteFunc(slices.Clone(indexes), func(entry store.Index) bool {
		repeated := seen[entry]
		seen[entry] = true
		return repeated
	})
}

func checkNames(kind, id string, indexes []store.Index) error {
	ok := kind != "" && id != "" && len(id) <= maxKeyBytes
	for i := range indexes {
		lacksKey := indexes[i].Exclusive && indexes[i].Key == ""
		if indexes[i].Name == "" || lacksKey {
			ok = false
		}
		if len(indexes[i].Key)+len(id)+8 > maxKeyBytes {
			return fmt.Errorf("put %s %s: index %s: key has %d bytes, which is too long", kind, id, indexes[i].Name, len(indexes[i].Key))
		}
	}
	if !ok {
		return fmt.Errorf("put %q %q: %w", kind, id, errEmptyName)
	}
	return nil
}

func (w *writeTx) updateIndexEntry(entry store.Index, id string, add bool) {
	table := w.table(bucketMulti, entry.Name)
	key := w.sealer.indexKey(entry.Name, entry.Key)
	value := []byte{}
	if entry.Exclusive {
		table = w.table(bucketUnique, entry.Name)
		value = []byte(id)
	} else {
		key = multiKey(key, id)
	}
	if !add {
		value = nil
	}
	table.set(key, value)
}

// unindex removes the index entries listed in an encoded entity.
func (w *writeTx) unindex(id string, value []byte) error {
	if value == nil {
		return nil
	}
	_, indexes, err := decodeEntity(value)
	if err != nil {
		return err
	}
	for i := range indexes {
		w.updateIndexEntry(indexes[i], id, false)
	}
	return nil
}

func (w *writeTx) Delete(kind, id string) error {
	w.wroteEntities = true
	return w.remove(bucketEntity, kind, id)
}

func (w *writeTx) DeleteLocal(kind, id string) error { return w.remove(bucketLocal, kind, id) }

func (w *writeTx) remove(top []byte, kind, id string) error {
	if kind == "" {
		return store.ErrNotFound
	}
	entities := w.table(top, kind)
	old := entities.get(id)
	if old == nil {
		return store.ErrNotFound
	}
	if err := w.unindex(id, old); err != nil {
		return fmt.Errorf("delete %s %s: %w", kind, id, err)
	}
	entities.set(id, nil)
	return nil
}

func (w *writeTx) SetMeta(key string, value []byte) error {
	if key == "" || len(key) > maxKeyBytes {
		return fmt.Errorf("set value %q: %w", key, errEmptyName)
	}
	var v []byte
	if value != nil {
		v = append([]byte{}, value...)
	}
	w.table(bucketValue, "").set(key, v)
	return nil
}

// changes compares the written streamed entities with their stored versions and updates the tree. It
// returns the changes ordered by kind and ID.
func (w *writeTx) changes(tree *store.Tree) ([]store.Change, error) {
	var kinds []string
	for key := range w.tables {
		if key.top == string(bucketEntity) {
			kinds = append(kinds, key.name)
		}
	}

	sort.Strings(kinds)
	var out []store.Change
	for _, kind := range kinds {
		t := w.table(bucketEntity, kind)
		for _, id := range t.keys(nil, nil) {
			before, err := optionalBody(t.storedValue([]byte(id)))
			if err != nil {
				return nil, fmt.Errorf("%s %s: %w", kind, id, err)
			}
			after, err := optionalBody(t.pending[id])
			if err != nil {
				return nil, fmt.Errorf("%s %s: %w", kind, id, err)
			}
			if change, ok := tree.Track(kind, id, before, after); ok {
				out = append(out, change)
			}
		}
	}

	return out, nil
}

// optionalBody is like entityBody, but returns nil for a nil value and a non-nil slice for an empty
// body.
func optionalBody(value []byte) ([]byte, error) {
	if value == nil {
		return nil, nil
	}
	b, err := entityBody(value)
	if b == nil {
		b = []byte{}
	}
	return b, err
}

// hasPending reports whether there are pending writes.
func (w *writeTx) hasPending() bool {
	for _, t := range w.order {
		if len(t.pending) > 0 {
			return true
		}
	}
	return false
}

// apply writes all pending changes to the file's buckets.
func (w *writeTx) apply(s *Store) error {
	for _, t := range w.order {
		if len(t.pending) > 0 && bytes.Equal(t.top, bucketLocal) {
			s.writtenKinds[string(t.name)] = true
		}
		if err := t.apply(s); err != nil {
			return err
		}
	}
	return nil
}
