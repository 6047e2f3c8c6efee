package cow

import (
	"hash/maphash"
	"slices"
)

const (
	hashBits     = 32
	bitsPerLevel = 5
	fanout       = 1 << bitsPerLevel
	maxLeafSize  = 128 // entries in a leaf before it becomes a branch
	maxDepth     = 5   // leaves at this depth are never split
)

// trie is a persistent hash trie. It knows only the hashes of keys; its users compare the keys.
//
// The levels use a hash from its top bits down. Leaves are large and sorted by hash, so there are few
// objects for the garbage collector, and an interpolation search reads one or two cache lines of a leaf.
type trie[V any] struct {
	root *node[V]
	size int
}

type node[V any] struct {
	entries  []entry[V]       // set in a leaf
	children *[fanout]node[V] // set in a branch
	owner    *owner           // the edit that allocated entries or children
}

// owner identifies the nodes that an edit created and may modify. It has a nonzero size because
// pointers to zero-size values may be equal.
type owner struct{ _ byte }

type entry[V any] struct {
	hash  uint32
	value V
}

// seed is shared by all tries in the process.
var seed = maphash.MakeSeed()

func hash(key string) uint32 { return uint32(maphash.String(seed, key)) }

// childIndex returns which child of a branch at the given level holds a hash.
func childIndex(h uint32, level int) uint32 {
	return h << (bitsPerLevel * level) >> (hashBits - bitsPerLevel)
}

// search returns the index of the first entry of a leaf whose hash is at least h. rest is h, shifted left
// by the bits that all entries of the leaf share.
func search[V any](entries []entry[V], h, rest uint32) int {
	i := int(uint64(rest) * uint64(len(entries)) >> hashBits)
	for i > 0 && entries[i-1].hash >= h {
		i--
	}
	for i < len(entries) && entries[i].hash < h {
		i++
	}
	return i
}

// seek returns a list that begins with all entries that have the hash h. n is a root.
func (n *node[V]) seek(h uint32) []entry[V] {
	rest := h
	for n.children != nil {
		n = &n.children[childIndex(rest, 0)]
		rest <<= bitsPerLevel
	}
	return n.entries[search(n.entries, h, rest):]
}

// all calls fn for each entry until fn returns false. n may be nil.
func (n *node[V]) all(fn func(*entry[V]) bool) bool {
	if n == nil {
		return true
	}
	if n.children != nil {
		for i := range n.children {
			if !n.children[i].all(fn) {
				return false
			}
		}
	}
	for i := range n.entries {
		if !fn(&n.entries[i]) {
			return false
		}
	}
	return true
}

// claim makes a node modifiable by an edit, by copying what it shares with earlier versions.
func (n *node[V]) claim(own *owner) {
	if n.owner == own {
		return
	}
	n.owner = own
	if n.children == nil {
		n.entries = append(make([]entry[V], 0, len(n.entries)+1), n.entries...)
		return
	}
	children := *n.children
	n.children = &children
}

// claimLeaf returns the leaf for a hash, and makes the path to it modifiable.
func (t *trie[V]) claimLeaf(own *owner, h uint32) (leaf *node[V], level int) {
	if t.root == nil {
		t.root = &node[V]{}
	} else if t.root.owner != own {
		root := *t.root
		t.root = &root
	}
	n := t.root
	n.claim(own)
	for n.children != nil {
		n = &n.children[childIndex(h, level)]
		n.claim(own)
		level++
	}
	return n, level
}

// find returns the index of a leaf's entry that has a hash and key, or else the index for inserting it.
func (n *node[V]) find(level int, h uint32, hasKey func(V) bool) (i int, found bool) {
	for i = search(n.entries, h, h<<(bitsPerLevel*level)); i < len(n.entries) && n.entries[i].hash == h; i++ {
		if hasKey(n.entries[i].value) {
			return i, true
		}
	}
	return i, false
}

// set adds e, or replaces the entry that has its key.
func (t *trie[V]) set(own *owner, e entry[V], hasKey func(V) bool) {
	n, level := t.claimLeaf(own, e.hash)
	i, found := n.find(level, e.hash, hasKey)
	if found {
		n.entries[i] = e
		return
	}
	t.size++
	n.entries = slices.Insert(n.entries, i, e)
	if len(n.entries) > maxLeafSize && level < maxDepth {
		n.split(level)
	}
}

// split turns a leaf into a branch.
func (n *node[V]) split(level int) {
	n.children = new([fanout]node[V])
	for _, e := range n.entries {
		child := &n.children[childIndex(e.hash, level)]
		child.entries = append(child.entries, e)
		child.owner = n.owner
	}
	n.entries = nil
}

// remove deletes the entry that has a hash and key.
func (t *trie[V]) remove(own *owner, h uint32, hasKey func(V) bool) {
	n, level := t.claimLeaf(own, h)
	if i, found := n.find(level, h, hasKey); found {
		n.entries = slices.Delete(n.entries, i, i+1)
		t.size--
	}
	if len(n.entries) == 0 {
		n.entries = nil
	}
	if t.size == 0 {
		t.root = nil
	}
}
