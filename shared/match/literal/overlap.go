package literal

import (
	"slices"
	"strings"
)

// maxOverlapNodes bounds the nodes of a tree that MayOverlap visits.
const maxOverlapNodes = 64

// MayOverlap reports whether a subject that has l can also have a literal whose value passes a test. For example,
// "/shop" at the start overlaps "/" and "/shop/cart" there, and not "/admin". In doubt, it is true.
func (x Index[V]) MayOverlap(l Literal, test func(V) bool) bool {
	key := ""
	if l.AtStart && foldToASCII.Replace(l.Text) == l.Text {
		key = l.key()
	}

	s := overlapSearch[V]{test: test}
	return s.finds(x.anchored, key) || s.finds(x.floating, "")
}

type overlapSearch[V comparable] struct {
	test    func(V) bool
	visited int
}

// finds tests the values of a tree whose keys start with key, or with which key starts.
func (s *overlapSearch[V]) finds(n *node[V], key string) bool {
	if n == nil || (!strings.HasPrefix(key, n.label) && !strings.HasPrefix(n.label, key)) {
		return false
	}

	var none V
	s.visited++
	if s.visited > maxOverlapNodes || (n.value != none && s.test(n.value)) {
		return true
	}

	rest := key[min(len(key), len(n.label)):]
	return slices.ContainsFunc(n.edges, func(e edge[V]) bool { return s.finds(e.child, rest) })
}
