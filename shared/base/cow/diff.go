package cow

import "unsafe"

// NotIn calls fn for each struct that x has and other lacks, by address. It skips the nodes that the two share,
// so between versions of one index its cost follows the number of changes.
func (x Index) NotIn(other Index, fn func(v any)) {
	x.trie.root.eachUnshared(other.trie.root, func(e *entry[unsafe.Pointer]) bool {
		if !other.has(e) {
			fn(x.field.wrap(e.value))
		}
		return true
	})
}

func (x Index) has(wanted *entry[unsafe.Pointer]) bool {
	if x.trie.root == nil {
		return false
	}

	for _, e := range x.trie.root.seek(wanted.hash) {
		if e.hash != wanted.hash {
			break
		}
		if e.value == wanted.value {
			return true
		}
	}
	return false
}

// eachUnshared calls fn for the entries of the leaves that n does not share with other. Both may be nil.
func (n *node[V]) eachUnshared(other *node[V], fn func(*entry[V]) bool) {
	switch {
	case n == nil || other == nil:
		n.all(fn)
	case n.sharesMemory(other):
		return
	case n.children == nil || other.children == nil:
		n.all(fn)
	default:
		for i := range n.children {
			n.children[i].eachUnshared(&other.children[i], fn)
		}
	}
}

func (n *node[V]) sharesMemory(other *node[V]) bool {
	sameEntries := len(n.entries) == len(other.entries) && unsafe.SliceData(n.entries) == unsafe.SliceData(other.entries)
	return sameEntries && n.children == other.children
}
