package literal

import (
	"slices"
	"strings"
)

// These are the only characters outside ASCII that (?i) equates with ASCII letters.
const (
	longS      = '\u017f'
	kelvinSign = '\u212a'
)

var foldToASCII = strings.NewReplacer(string(longS), "s", string(kelvinSign), "k")

// endMark stands for the end of the subject in a key. A subject that contains this byte causes only false positives.
const endMark = 0

// Index maps literals to values, and finds those that a subject contains. It is a persistent radix tree: a change
// returns a new Index and leaves the old one intact. The zero Index is empty, and the zero V means no value.
type Index[V comparable] struct {
	// anchored holds the literals with AtStart, and floating the others.
	anchored, floating *node[V]
	// starts belongs to floating.
	starts *startFilter
}

type node[V comparable] struct {
	// label is the text on the edge from the parent.
	label string
	edges []edge[V]
	value V
}

// edge leads to a child. It has the first byte of the child's label, which saves cache misses.
type edge[V comparable] struct {
	first byte
	child *node[V]
}

// key returns the literal's path in a tree.
func (l Literal) key() string {
	size := len(l.Text)
	if l.AtEnd {
		size++
	}

	key := make([]byte, size)
	for i := range key {
		key[i] = keyByte(l.Text, i)
	}
	return string(key)
}

// keyByte returns the byte of s at i in lower case, or endMark past the end.
func keyByte(s string, i int) byte {
	if i >= len(s) {
		return endMark
	}
	if s[i]-'A' <= 'Z'-'A' {
		return s[i] + 'a' - 'A'
	}
	return s[i]
}

// IsEmpty reports whether the index has no values.
func (x Index[V]) IsEmpty() bool { return x.anchored == nil && x.floating == nil }

// Get returns the value of a literal.
func (x Index[V]) Get(l Literal) V {
	n := x.floating
	if l.AtStart {
		n = x.anchored
	}

	key := l.key()
	for n != nil && strings.HasPrefix(key, n.label) {
		key = key[len(n.label):]
		if key == "" {
			return n.value
		}
		n = n.child(key[0])
	}

	var none V
	return none
}

// With returns an index in which a literal has the value. The zero value removes the literal.
func (x Index[V]) With(l Literal, value V) Index[V] {
	if l.AtStart {
		x.anchored = x.anchored.with(l.key(), value)
	} else {
		x.floating = x.floating.with(l.key(), value)
		x.starts = x.floating.startFilter()
	}
	return x
}

// AppendAll appends every value.
func (x Index[V]) AppendAll(list []V) []V {
	list = x.anchored.appendAll(list)
	return x.floating.appendAll(list)
}

// AppendFound appends the values of the literals that occur in subject, unless list has them already.
func (x Index[V]) AppendFound(list []V, subject string) []V {
	list = x.anchored.appendPrefixes(list, subject)
	if root := x.floating; root != nil {
		for i := x.starts.next(subject, 0); i < len(subject); i = x.starts.next(subject, i+1) {
			list = root.appendPrefixes(list, subject[i:])
		}
		list = root.appendPrefixes(list, "")
	}

	if contains(subject, string(longS)) || contains(subject, string(kelvinSign)) {
		return x.AppendFound(list, foldToASCII.Replace(subject))
	}
	return list
}

// contains is strings.Contains for a text whose first byte is rare. It is several times as fast on a short subject.
func contains(subject, text string) bool {
	return strings.IndexByte(subject, text[0]) >= 0 && strings.Contains(subject, text)
}

// startFilter rules out the places at which no key starts, by two bytes in either case. The keys are in groups, each with
// a bit. A byte's entry has the bits of the groups in which a key has it in that position.
type startFilter struct{ first, second [256]uint8 }

// next returns the first place from i on at which a key may start, or len(s).
func (f *startFilter) next(s string, i int) int {
	for ; i+1 < len(s); i++ {
		if f.first[s[i]]&f.second[s[i+1]] != 0 {
			return i
		}
	}
	return i // the last byte is not ruled out
}

// startFilter returns the filter for the keys of a tree, or nil if it has none.
func (n *node[V]) startFilter() *startFilter {
	if n == nil {
		return nil
	}
	edges := n.edges
	if n.label != "" {
		edges = []edge[V]{{n.label[0], n}}
	}

	f := new(startFilter)
	var none V
	for i, e := range edges {
		group := uint8(1) << (i % 8)
		mark(&f.first, e.first, group)
		switch {
		case len(e.child.label) > 1:
			mark(&f.second, e.child.label[1], group)
		case e.child.value != none: // any byte may follow a key of one byte
			for c := range f.second {
				f.second[c] |= group
			}
		default:
			for _, next := range e.child.edges {
				mark(&f.second, next.first, group)
			}
		}
	}
	return f
}

// mark adds a group to the entries of a key's byte, in both cases.
func mark(table *[256]uint8, c byte, group uint8) {
	table[c] |= group
	if c-'a' <= 'z'-'a' {
		table[c-'a'+'A'] |= group
	}
}

// appendPrefixes appends the values of the keys that s starts with.
func (n *node[V]) appendPrefixes(list []V, s string) []V {
	var none V
	compared := 0 // how much of a label its edge has matched
	for at := 0; n != nil; n = n.child(keyByte(s, at)) {
		for i := compared; i < len(n.label); i++ {
			if n.label[i] != keyByte(s, at+i) {
				return list
			}
		}
		at += len(n.label)
		compared = 1

		if n.value != none && !slices.Contains(list, n.value) {
			list = append(list, n.value)
		}
	}
	return list
}

func (n *node[V]) appendAll(list []V) []V {
	if n == nil {
		return list
	}

	var none V
	if n.value != none {
		list = append(list, n.value)
	}
	for _, e := range n.edges {
		list = e.child.appendAll(list)
	}
	return list
}

// child returns the child whose label starts with c, or nil.
func (n *node[V]) child(c byte) *node[V] {
	for _, e := range n.edges {
		if e.first == c {
			return e.child
		}
	}
	return nil
}

// with returns a copy of the tree in which key has the value, or nil if that tree is empty.
func (n *node[V]) with(key string, value V) *node[V] {
	if n == nil {
		leaf := &node[V]{label: key, value: value}
		return leaf.compacted()
	}

	common := 0
	for common < min(len(key), len(n.label)) && key[common] == n.label[common] {
		common++
	}

	out := *n
	if common < len(n.label) {
		lower := *n
		lower.label = n.label[common:]
		out = node[V]{label: n.label[:common], edges: []edge[V]{{lower.label[0], &lower}}}
	}

	if rest := key[common:]; rest == "" {
		out.value = value
	} else {
		out.setChild(rest[0], out.child(rest[0]).with(rest, value))
	}
	return out.compacted()
}

// setChild replaces the child whose label starts with c; nil removes it. It copies the edges, which older trees share.
func (n *node[V]) setChild(c byte, child *node[V]) {
	edges := make([]edge[V], 0, len(n.edges)+1)
	for _, e := range n.edges {
		if e.first != c {
			edges = append(edges, e)
		}
	}
	if child != nil {
		edges = append(edges, edge[V]{c, child})
	}
	n.edges = edges
}

// compacted drops a node that has neither a value nor a branch.
func (n *node[V]) compacted() *node[V] {
	var none V
	if n.value != none || len(n.edges) > 1 {
		return n
	}
	if len(n.edges) == 0 {
		return nil
	}

	only := *n.edges[0].child
	only.label = n.label + only.label
	return &only
}
