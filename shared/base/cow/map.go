// Package cow provides a persistent (copy-on-write) hash trie. Changing one entry of a map with a
// hundred thousand entries copies only the nodes on the path to it. An Edit must not be used by two
// goroutines.
package cow

// Map is an immutable map with string keys. The zero value is empty. It is safe for concurrent use; a
// change returns a new Map and leaves the old one intact.
type Map[V any] struct {
	trie trie[pair[V]]
}

type pair[V any] struct {
	value V // first, so that an empty struct needs no padding
	key   string
}

// Make returns a map of n entries; entryAt returns the i-th entry. The last entry with a given key
// wins. Make takes a fraction of the time and memory of n calls to Set.
func Make[V any](n int, entryAt func(i int) (key string, value V)) Map[V] {
	items := make([]item, n)
	for i := range items {
		key, _ := entryAt(i)
		items[i] = newItem(key, i)
	}
	l := loader[pair[V]]{
		keyOf: func(p pair[V]) string { return p.key },
		valueAt: func(i int) pair[V] {
			key, value := entryAt(i)
			return pair[V]{value, key}
		},
	}
	return Map[V]{l.load(items)}
}

// Len returns the number of entries.
func (m Map[V]) Len() int { return m.trie.size }

// Get returns the value of a key. It does not allocate.
func (m Map[V]) Get(key string) (V, bool) {
	var zero V
	if m.trie.root == nil {
		return zero, false
	}
	h := hash(key)
	entries := m.trie.root.seek(h)
	for i := 0; i < len(entries) && entries[i].hash == h; i++ {
		if p := &entries[i].value; p.key == key {
			return p.value, true
		}
	}
	return zero, false
}

// All calls fn for each entry, in no particular order, until fn returns false.
func (m Map[V]) All(fn func(key string, value V) bool) {
	m.trie.root.all(func(e *entry[pair[V]]) bool { return fn(e.value.key, e.value.value) })
}

// With returns a copy of m with key set to value.
func (m Map[V]) With(key string, value V) Map[V] {
	t := m.Edit()
	t.Set(key, value)
	return t.Done()
}

// Edit starts a batch of changes, in which each affected node is copied only once.
func (m Map[V]) Edit() *Edit[V] {
	return &Edit[V]{m: m, own: &owner{}}
}

// Edit is a batch of changes to a Map. It is not safe for concurrent use.
type Edit[V any] struct {
	m   Map[V]
	own *owner
}

// Get returns the value of a key, including the changes so far.
func (e *Edit[V]) Get(key string) (V, bool) { return e.m.Get(key) }

// Len returns the number of entries, including the changes so far.
func (e *Edit[V]) Len() int { return e.m.trie.size }

// Set adds or replaces an entry.
func (e *Edit[V]) Set(key string, value V) {
	e.m.trie.set(e.own, entry[pair[V]]{hash: hash(key), value: pair[V]{value, key}}, func(p pair[V]) bool { return p.key == key })
}

// Delete removes an entry if it exists.
func (e *Edit[V]) Delete(key string) {
	if _, ok := e.m.Get(key); ok {
		e.m.trie.remove(e.own, hash(key), func(p pair[V]) bool { return p.key == key })
	}
}

// Done returns the changed map. The Edit must not be used afterwards.
func (e *Edit[V]) Done() Map[V] {
	e.own = nil
	return e.m
}
