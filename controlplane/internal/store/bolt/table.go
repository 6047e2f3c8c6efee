package bolt

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sort"

	"go.etcd.io/bbolt"
)

// Names of the top-level buckets; see the package comment.
var (
	bucketMeta   = []byte("meta")
	bucketEntity = []byte("entity")
	bucketLocal  = []byte("local")
	bucketUnique = []byte("unique")
	bucketMulti  = []byte("multi")
	bucketLog    = []byte("log")
	bucketValue  = []byte("value")

	topBuckets = [][]byte{bucketMeta, bucketEntity, bucketLocal, bucketUnique, bucketMulti, bucketLog, bucketValue}
)

// table is a bucket with an overlay of a write transaction's pending changes. The changes reach the
// bucket only in apply. As a result, a failed transaction has no effect, and keys can be inserted in
// sorted order, which is much faster in bbolt.
type table struct {
	parent *bbolt.Bucket
	// name is the bucket's name under parent, or nil if the table is parent itself.
	name   []byte
	bucket *bbolt.Bucket // nil until the bucket exists
	// pending holds the changes by key; a nil value is a delete.
	pending map[string][]byte
	// groups holds the pending keys of a multi-index, grouped by index key. It is built on the first
	// scan. Without it, a transaction with many deletes would take quadratic time.
	groups map[string][]string
	// counted is set if the table stores its number of keys as the bucket's sequence.
	// countDelta is the pending change to that number.
	counted    bool
	countDelta int
	top        []byte
	// sealer is nil unless the stored values are encrypted. Pending values are always plaintext.
	// decryptErr points to the variable that receives the first decryption error.
	sealer     *sealer
	decryptErr *error
}

func newTable(parent *bbolt.Bucket, name string, counted bool) *table {
	t := &table{parent: parent, counted: counted}
	if name == "" {
		t.bucket = parent
		return t
	}
	t.name = []byte(name)
	t.bucket = parent.Bucket(t.name)
	return t
}

// rebind moves the pending changes to another transaction that sees the same state.
func (t *table) rebind(b *bbolt.Tx) {
	t.parent = b.Bucket(t.top)
	t.bucket = t.parent
	if t.name != nil {
		t.bucket = t.parent.Bucket(t.name)
	}
}

func (t *table) storedValue(key []byte) []byte {
	if t.bucket == nil {
		return nil
	}
	return t.decryptValue(key, t.bucket.Get(key))
}

// decryptValue decrypts a value. It returns nil on failure.
func (t *table) decryptValue(key, value []byte) []byte {
	if t.sealer == nil || value == nil {
		return value
	}
	out, err := t.sealer.open(t.top, t.name, key, value)
	if err != nil && *t.decryptErr == nil {
		*t.decryptErr = err
	}
	return out
}

// get returns the value of a key, or nil if it is absent.
func (t *table) get(key string) []byte {
	if v, ok := t.pending[key]; ok {
		return v
	}
	return t.storedValue([]byte(key))
}

// set changes a key; a nil value deletes it. The table takes ownership of value.
func (t *table) set(key string, value []byte) {
	existed := t.get(key) != nil
	switch exists := value != nil; {
	case exists && !existed:
		t.countDelta++
	case !exists && existed:
		t.countDelta--
	case !exists:
		return
	}
	if t.pending == nil {
		t.pending = map[string][]byte{}
	}
	if _, known := t.pending[key]; !known && t.groups != nil {
		t.addToGroup(key)
	}
	t.pending[key] = value
}

// addToGroup adds a key built by multiKey to t.groups.
func (t *table) addToGroup(key string) {
	length, n := binary.Uvarint([]byte(key[:min(len(key), binary.MaxVarintLen64)]))
	prefix := key[:n+int(length)]
	t.groups[prefix] = append(t.groups[prefix], key)
}

// count returns the number of keys in a counted table.
func (t *table) count() int {
	n := t.countDelta
	if t.bucket != nil {
		n += int(t.bucket.Sequence())
	}
	return n
}

// keys returns the sorted pending keys that have the prefix and are not less than start.
func (t *table) keys(start, prefix []byte) []string {
	candidates := maps.Keys(t.pending)
	if len(prefix) > 0 { // prefix is a whole index key; see Scan
		if t.groups == nil {
			t.groups = map[string][]string{}
			for k := range t.pending {
				t.addToGroup(k)
			}
		}
		candidates = slices.Values(t.groups[string(prefix)])
	}

	var keys []string
	for k := range candidates {
		if k >= string(start) {
			keys = append(keys, k)
		}
	}
	sort.Strings(keys)
	return keys
}

// each calls fn in key order until fn returns false. It visits the keys that start with prefix and sort
// after the key named by the first argument.
func (t *table) each(after, prefix []byte, fn func(key, value []byte) bool) {
	var cursor *bbolt.Cursor
	var key, value []byte
	from := after
	if bytes.Compare(from, prefix) < 0 {
		from = prefix
	}
	if t.bucket != nil {
		cursor = t.bucket.Cursor()
		key, value = cursor.Seek(from)
	}

	if len(t.pending) == 0 {
		for ; key != nil && bytes.HasPrefix(key, prefix); key, value = cursor.Next() {
			if !bytes.Equal(key, after) && !fn(key, t.decryptValue(key, value)) {
				return
			}
		}
		return
	}

	// Merge the stored keys with the pending ones. The final "" visits the stored keys after the last pending one.
	for _, k := range append(t.keys(from, prefix), "") {
		last := k == ""
		for ; key != nil && bytes.HasPrefix(key, prefix); key, value = cursor.Next() {
			if !last && string(key) >= k {
				break
			}
			if !bytes.Equal(key, after) && !fn(key, t.decryptValue(key, value)) {
				return
			}
		}
		if last {
			return
		}

		if key != nil && string(key) == k {
			key, value = cursor.Next()
		}
		if v := t.pending[k]; v != nil && k != string(after) && !fn([]byte(k), v) {
			return
		}
	}
}

// apply writes the pending changes to the bucket. Unchanged values are skipped, so their pages stay
// clean.
func (t *table) apply(s *Store) error {
	for _, k := range t.keys(nil, nil) {
		key := []byte(k)
		v := t.pending[k]
		if stored := t.storedValue(key); (stored == nil) == (v == nil) && bytes.Equal(stored, v) {
			continue
		}
		if v != nil {
			v = t.sealer.seal(t.top, t.name, key, v)
		}
		s.journalWrite(t.top, t.name, key, v)
		if err := t.write(key, v); err != nil {
			return fmt.Errorf("write %q to bucket %s: %w", k, t.name, err)
		}
	}

	if t.counted && t.countDelta != 0 {
		if err := t.bucket.SetSequence(uint64(t.count())); err != nil {
			return fmt.Errorf("count bucket %s: %w", t.name, err)
		}
	}

	t.pending = nil
	t.groups = nil
	t.countDelta = 0
	return nil
}

func (t *table) write(key, value []byte) error {
	if value == nil {
		return t.bucket.Delete(key)
	}
	if t.bucket == nil {
		b, err := t.parent.CreateBucketIfNotExists(t.name)
		if err != nil {
			return fmt.Errorf("create bucket: %w", err)
		}
		t.bucket = b
	}
	return t.bucket.Put(key, value)
}
