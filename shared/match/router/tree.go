package router

import (
	"bytes"
	"slices"
	"strings"
)

// tree is a node of a radix tree over paths. A nil tree is empty. Children are stored in one array and
// the fields that a lookup reads come first, in one cache line, because cache and TLB misses dominate
// the match time of large tables.
type tree struct {
	// shortLabel is the label of the edge from the parent. A label that does not fit is in extra.text.
	shortLabel    [maxInlineLabel]byte
	shortLabelLen uint8
	storage       entryStorage
	// first holds the first byte of each child's label. If there are too many children, they are in
	// extra.first.
	first [maxInlineChildren]byte
	// slot is a copy of single.slot, so that a match of a storagePlain node need not load the entry.
	slot     uint32
	children []tree
	// single is the entry that ends here if there is exactly one; see entryStorage.
	single *entry

	// priority is a copy of single.priority, so that most routes on shorter prefixes are skipped
	// without loading their entries.
	priority uint64
	// list holds the entries that end here if there are several and no index. list.owner is also the
	// owner of the node's children array, for copy-on-write.
	list  entryList
	extra *nodeExtra // nil for most nodes

	_ [8]byte // pad to 128 bytes, so that nodes do not share their first cache line
}

// nodeExtra holds the data that does not fit in a node. It is immutable, except for an index that the
// editor owns.
type nodeExtra struct {
	text  string
	first []byte
	index *index // holds the entries that end here if there are many
}

const (
	maxInlineLabel    = 14
	maxInlineChildren = 12
	// longLabel is the value of shortLabelLen for a label that is stored in nodeExtra.
	longLabel = maxInlineLabel + 1
)

// entryStorage describes how a node stores the entries that end at it.
type entryStorage uint8

const (
	storageNone  entryStorage = iota
	storagePlain              // one entry with no conditions or captures
	storageSingle
	storageList
	storageIndex
)

// bestMatch is the best entry that a search has found so far. For a storagePlain node it holds the node
// instead of the entry, which saves a cache miss.
type bestMatch struct {
	entry *entry
	// plain is set instead of entry if the match is at a storagePlain node.
	// size is then the length of the matched path prefix.
	plain *tree
	size  int
}

func (h *bestMatch) isEmpty() bool { return h.entry == nil && h.plain == nil }

// matchedEntry returns the best entry, or nil if nothing has matched.
func (h *bestMatch) matchedEntry() *entry {
	if h.plain != nil {
		return h.plain.single
	}
	return h.entry
}

// losesTo reports whether e takes precedence over the best match so far. priority is a copy of
// e.priority, so that e is loaded only on a tie.
func (h *bestMatch) losesTo(priority uint64, e *entry) bool {
	switch {
	case h.plain != nil:
		return priority > h.plain.priority || (priority == h.plain.priority && e.outranks(h.plain.single))
	case h.entry != nil:
		return priority > h.entry.priority || (priority == h.entry.priority && e.outranks(h.entry))
	}
	return true
}

// setSingle sets the only entry that ends here; e is nil if there are none or several.
func (t *tree) setSingle(e *entry, storage entryStorage) {
	t.single = e
	t.slot = 0
	t.priority = 0
	t.storage = storage
	if e == nil {
		return
	}
	t.slot = e.slot
	t.priority = e.priority
	t.list.entries = nil
	if !e.hasChecks && !e.wholeSegments && e.matcher == nil {
		t.storage = storagePlain
	}
}

// cutLabel removes the node's label from the start of path.
func (t *tree) cutLabel(path string) (rest string, ok bool) {
	n := int(t.shortLabelLen)
	if n == longLabel {
		return strings.CutPrefix(path, t.extra.text)
	}
	if len(path) < n {
		return path, false
	}
	for i := range n {
		if path[i] != t.shortLabel[i] {
			return path, false
		}
	}
	return path[n:], true
}

func (t *tree) label() string {
	if t.shortLabelLen == longLabel {
		return t.extra.text
	}
	return string(t.shortLabel[:t.shortLabelLen])
}

func (t *tree) setLabel(s string) {
	long := ""
	if len(s) > maxInlineLabel {
		long = strings.Clone(s)
		t.shortLabelLen = longLabel
	} else {
		t.shortLabelLen = uint8(copy(t.shortLabel[:], s))
	}
	if long != "" || t.extra != nil {
		t.updateExtra(func(m *nodeExtra) { m.text = long })
	}
}

// updateExtra applies change to a private copy of the node's extra data.
func (t *tree) updateExtra(change func(m *nodeExtra)) {
	var m nodeExtra
	if t.extra != nil {
		m = *t.extra
	}
	change(&m)
	t.extra = nil
	if m.text != "" || m.first != nil || m.index != nil {
		t.extra = &m
	}
}

// child returns the index of the child whose label begins with c, or -1.
func (t *tree) child(c byte) int {
	if len(t.children) > maxInlineChildren {
		return bytes.IndexByte(t.extra.first, c)
	}
	for i := range t.children {
		if t.first[i] == c {
			return i
		}
	}
	return -1
}

func (t *tree) firstBytes() []byte {
	if len(t.children) > maxInlineChildren {
		return t.extra.first
	}
	return t.first[:len(t.children)]
}

// setChildren sets the children and the first bytes of their labels.
func (t *tree) setChildren(first []byte, children []tree) {
	t.children = children
	var many []byte
	if len(first) > maxInlineChildren {
		many = first
	} else {
		copy(t.first[:], first)
	}
	if many != nil || t.extra != nil {
		t.updateExtra(func(m *nodeExtra) { m.first = many })
	}
}

// setIndex sets the node's index. It avoids a copy if the index is unchanged, as in a bulk update.
func (t *tree) setIndex(x *index) {
	if t.extra == nil || t.extra.index != x {
		t.updateExtra(func(m *nodeExtra) { m.index = x })
	}
}

// match walks the request's path and returns the best matching entry, or best if none beats it.
func (t *tree) match(q *Request, best bestMatch) bestMatch {
	rest := q.Path
	ok := t != nil
	for ok {
		if rest, ok = t.cutLabel(rest); !ok {
			break
		}

		switch t.storage {
		case storageNone:
		case storagePlain:
			if best.losesTo(t.priority, t.single) {
				best = bestMatch{plain: t, size: len(q.Path) - len(rest)}
			}
		case storageSingle:
			if best.losesTo(t.priority, t.single) && t.single.matches(q, rest) {
				best = bestMatch{entry: t.single}
			}
		case storageList:
			best.update(t.list.match(q, rest, best.matchedEntry()))
		case storageIndex:
			best.update(t.extra.index.match(q, rest, best.matchedEntry()))
		}

		if rest == "" {
			break
		}
		i := t.child(rest[0])
		if i < 0 {
			break
		}
		t = &t.children[i]
	}
	return best
}

// update makes e, the result of a list or index search, the best match, unless it already is.
func (h *bestMatch) update(e *entry) {
	if e != h.matchedEntry() {
		*h = bestMatch{entry: e}
	}
}

// walk calls fn with each node along path and the remainder of the path at that node.
func (t *tree) walk(path string, fn func(t *tree, rest string)) {
	rest := path
	ok := t != nil
	for ok {
		if rest, ok = t.cutLabel(rest); !ok {
			return
		}
		fn(t, rest)
		if rest == "" {
			return
		}
		i := t.child(rest[0])
		if i < 0 {
			return
		}
		t = &t.children[i]
	}
}

// eachMatch calls fn for each matching entry, possibly more than once.
func (t *tree) eachMatch(q *Request, fn func(e *entry)) {
	t.walk(q.Path, func(t *tree, rest string) { t.eachOwnMatch(q, rest, fn) })
}

// eachOwnMatch is eachMatch for the entries that end at this node.
func (t *tree) eachOwnMatch(q *Request, rest string, fn func(e *entry)) {
	switch t.storage {
	case storageNone:
	case storagePlain, storageSingle:
		if t.single.matches(q, rest) {
			fn(t.single)
		}
	case storageList:
		t.list.eachMatch(q, rest, fn)
	case storageIndex:
		t.extra.index.eachMatch(q, rest, fn)
	}
}

// mutable returns t if the editor owns it, and otherwise a copy that it owns.
func (t *tree) mutable(ed *editor) *tree {
	if t == nil {
		return &tree{list: entryList{owner: ed.owner}}
	}
	if t.list.owner == ed.owner {
		return t
	}
	c := *t
	c.takeOwnership(ed)
	return &c
}

// takeOwnership clones the node's children and list for the editor, which must already be allowed to
// modify the node.
func (t *tree) takeOwnership(ed *editor) {
	if t.list.owner == ed.owner {
		return
	}
	t.children = slices.Clone(t.children)
	t.list = entryList{owner: ed.owner, entries: slices.Clone(t.list.entries)}
}

// insert adds e at key below t. The editor must be allowed to modify t.
func (t *tree) insert(key string, e *entry, ed *editor) {
	t.takeOwnership(ed)
	if key == "" {
		t.addEntry(e, ed)
		return
	}

	i := t.child(key[0])
	if i < 0 {
		// Allocate the exact capacity, because nodes are large.
		children := append(make([]tree, 0, len(t.children)+1), t.children...)
		leaf := tree{list: entryList{owner: ed.owner}}
		leaf.setLabel(key)
		leaf.addEntry(e, ed)
		t.setChildren(append(slices.Clone(t.firstBytes()), key[0]), append(children, leaf))
		return
	}

	c := &t.children[i]
	text := c.label()
	n := commonPrefixLen(text, key)
	if n < len(text) {
		lower := *c
		upper := tree{list: entryList{owner: ed.owner}}
		lower.setLabel(text[n:])
		upper.setLabel(text[:n])
		upper.setChildren([]byte{text[n]}, []tree{lower})
		*c = upper
	}
	c.insert(key[n:], e, ed)
}

// remove removes e at key below t, and reports whether the subtree still has entries. The editor must
// be allowed to modify t.
func (t *tree) remove(key string, e *entry, ed *editor) (left bool) {
	t.takeOwnership(ed)
	if key == "" {
		t.removeEntry(e, ed)
	} else if i := t.child(key[0]); i >= 0 {
		c := &t.children[i]
		if rest, ok := strings.CutPrefix(key, c.label()); ok {
			hasEntries := c.remove(rest, e, ed)
			if !hasEntries {
				first := slices.Delete(slices.Clone(t.firstBytes()), i, i+1)
				t.setChildren(first, slices.Delete(t.children, i, i+1))
			}
		}
	}

	if t.storage != storageNone || len(t.children) > 1 {
		return true
	}
	if len(t.children) == 0 {
		return false
	}

	if text := t.label(); text != "" { // merge with the only child, except at the root, which has no label
		only := t.children[0]
		only.setLabel(text + only.label())
		*t = only
	}
	return true
}

// A node switches from a list to an index when it reaches indexThreshold entries, and back when it has
// fewer than listThreshold.
const (
	indexThreshold = 24
	listThreshold  = 12
)

// addEntry adds an entry that ends at this node.
func (t *tree) addEntry(e *entry, ed *editor) {
	switch t.storage {
	case storageNone:
		t.setSingle(e, storageSingle)
		return
	case storageIndex:
		x := t.extra.index.mutable(ed)
		x.add(e, ed)
		t.setIndex(x)
		return
	case storagePlain, storageSingle:
		t.list.entries = []*entry{t.single}
		t.setSingle(nil, storageList)
	case storageList:
	}

	t.list.moved = 0 // never mark this list dirty: ed.dirty must not point into a node, which may be moved
	t.list.add(e, ed)
	if len(t.list.entries) < indexThreshold {
		return
	}

	x := (*index)(nil).mutable(ed)
	for _, e := range t.list.entries {
		x.add(e, ed)
	}

	t.list.entries = nil
	t.storage = storageIndex
	t.setIndex(x)
}

// removeEntry removes an entry that ends at this node.
func (t *tree) removeEntry(e *entry, ed *editor) {
	switch t.storage {
	case storageNone:
	case storagePlain, storageSingle:
		if t.single == e {
			t.setSingle(nil, storageNone)
		}
	case storageList:
		t.list.remove(e)
		if len(t.list.entries) == 1 {
			t.setSingle(t.list.entries[0], storageSingle)
		}
	case storageIndex:
		x := t.extra.index.mutable(ed)
		x.remove(e, ed)
		if x.size >= listThreshold {
			t.setIndex(x)
			return
		}
		t.storage = storageList
		for _, e := range x.entries() {
			t.list.add(e, ed)
		}
		t.setIndex(nil)
	}
}

// build bulk-loads entries into the empty node t. The entries must be sorted by key. The first size
// bytes of each key are the path from the root to t.
func (t *tree) build(entries []*entry, size int, ed *editor) {
	for len(entries) > 0 && len(entries[0].key) == size {
		t.addEntry(entries[0], ed)
		entries = entries[1:]
	}
	if len(entries) == 0 {
		return
	}

	var first []byte
	for i, e := range entries {
		if i == 0 || e.key[size] != first[len(first)-1] {
			first = append(first, e.key[size])
		}
	}

	t.setChildren(first, make([]tree, len(first)))
	for i := range t.children {
		n := 1
		for n < len(entries) && entries[n].key[size] == first[i] {
			n++
		}
		below := entries[0].key[size:]
		below = below[:commonPrefixLen(below, entries[n-1].key[size:])]
		c := &t.children[i]
		c.list.owner = ed.owner
		c.setLabel(below)
		c.build(entries[:n], size+len(below), ed)
		entries = entries[n:]
	}
}

func commonPrefixLen(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}
