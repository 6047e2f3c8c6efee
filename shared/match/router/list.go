package router

import "slices"

// entryList holds the entries of one tree node or one index key, in descending precedence.
type entryList struct {
	entries []*entry
	owner   *owner
	// moved counts the entries that insertions have shifted in this update. Once it reaches maxShiftedEntries,
	// dirty is set and new entries are appended. A dirty list is sorted at the end of the update.
	moved int32
	dirty bool
}

// maxShiftedEntries is how many entries one update may shift to keep a list sorted. After that it appends, and
// sorts once at the end.
const maxShiftedEntries = 1 << 20

func (l *entryList) match(q *Request, rest string, best *entry) *entry {
	for _, e := range l.entries {
		if best != nil && !e.outranks(best) {
			break
		}
		if e.matches(q, rest) {
			return e
		}
	}
	return best
}

// eachMatch calls fn for each entry that matches.
func (l *entryList) eachMatch(q *Request, rest string, fn func(e *entry)) {
	for _, e := range l.entries {
		if e.matches(q, rest) {
			fn(e)
		}
	}
}

// mutable returns l if the editor owns it, and otherwise a copy that it owns.
func (l *entryList) mutable(ed *editor) *entryList {
	switch {
	case l == nil:
		return &entryList{owner: ed.owner}
	case l.owner == ed.owner:
		return l
	}
	return &entryList{owner: ed.owner, entries: append(make([]*entry, 0, len(l.entries)+1), l.entries...)}
}

// add inserts e. The editor must own the list.
func (l *entryList) add(e *entry, ed *editor) {
	n := len(l.entries)
	if n == 0 || l.entries[n-1].outranks(e) {
		l.entries = append(l.entries, e)
		return
	}
	if !l.dirty && l.moved < maxShiftedEntries {
		i, _ := slices.BinarySearchFunc(l.entries, e, (*entry).compare)
		l.moved += int32(min(n-i, maxShiftedEntries))
		l.entries = slices.Insert(l.entries, i, e)
		return
	}
	l.entries = append(l.entries, e)
	if !l.dirty {
		ed.dirty = append(ed.dirty, l)
		l.dirty = true
	}
}

func (l *entryList) remove(e *entry) {
	if i := slices.Index(l.entries, e); i >= 0 {
		l.entries = slices.Delete(l.entries, i, i+1)
	}
}

// with returns a list that also has e. It changes l only if the editor owns it. A nil list is empty.
func (l *entryList) with(e *entry, ed *editor) *entryList {
	l = l.mutable(ed)
	l.add(e, ed)
	return l
}

// without is the reverse of with. The entry need not be present.
func (l *entryList) without(e *entry, ed *editor) *entryList {
	if l == nil || !slices.Contains(l.entries, e) {
		return l
	}
	if len(l.entries) == 1 {
		return nil
	}

	l = l.mutable(ed)
	l.remove(e)
	return l
}
