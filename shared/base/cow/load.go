package cow

import "slices"

// item is an entry's hash in the upper half, and its index in the lower.
type item uint64

func newItem(key string, index int) item { return item(hash(key))<<hashBits | item(index) }

func (it item) hash() uint32 { return uint32(it >> hashBits) }

func (it item) index() int { return int(uint32(it)) }

// loader bulk-loads a trie by radix sort. Of entries with the same key, the one with the highest index wins.
type loader[V any] struct {
	valueAt func(i int) V
	keyOf   func(V) string
	size    int
}

// load builds the trie. It overwrites items.
func (l *loader[V]) load(items []item) trie[V] {
	if len(items) == 0 {
		return trie[V]{}
	}
	root := l.node(items, make([]item, len(items)), 0)
	return trie[V]{root: &root, size: l.size}
}

// node builds the node for items. It may overwrite items and spare, which have the same length.
func (l *loader[V]) node(items, spare []item, level int) node[V] {
	if len(items) <= maxLeafSize || level == maxDepth {
		return l.leaf(items)
	}

	var ends [fanout]int
	for _, it := range items {
		ends[childIndex(it.hash(), level)]++
	}

	sum := 0
	for i, n := range ends {
		ends[i] = sum
		sum += n
	}

	for _, it := range items {
		i := childIndex(it.hash(), level)
		spare[ends[i]] = it
		ends[i]++
	}

	n := node[V]{children: new([fanout]node[V])}
	from := 0
	for i, to := range ends {
		n.children[i] = l.node(spare[from:to], items[from:to], level+1)
		from = to
	}
	return n
}

func (l *loader[V]) leaf(items []item) node[V] {
	slices.Sort(items)
	entries := make([]entry[V], 0, len(items))
	for _, it := range items {
		entries = l.add(entries, entry[V]{it.hash(), l.valueAt(it.index())})
	}
	l.size += len(entries)
	return node[V]{entries: entries}
}

// add appends e, whose hash is the highest so far, or replaces the entry that has its key.
func (l *loader[V]) add(entries []entry[V], e entry[V]) []entry[V] {
	for i := len(entries) - 1; i >= 0 && entries[i].hash == e.hash; i-- {
		if l.keyOf(entries[i].value) == l.keyOf(e.value) {
			entries[i] = e
			return entries
		}
	}
	return append(entries, e)
}
