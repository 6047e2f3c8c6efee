package router

import (
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/cow"
	"github.com/sluice-gateway/sluice/shared/expression"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// indexKind is the kind of key under which an index stores an entry.
type indexKind uint8

const (
	indexNone        indexKind = iota // no key
	indexBySubstring                  // a substring that the regex requires
	indexByHeader                     // header values
	indexBySNI                        // SNIs
	indexByMethod                     // methods
)

// substringLen is the length in bytes of an indexed substring.
const substringLen = 4

// index is a secondary index for a tree node that has many entries. It is immutable after the update
// that created it.
type index struct {
	owner *owner
	size  int

	unkeyed     *entryList
	bySubstring cow.Map[*entryList]
	filter      *substringFilter
	headers     []headerIndex
	snis        cow.Map[*entryList]
	// allSNIs holds every entry in snis, for requests where the SNI is not checked.
	allSNIs *entryList
	methods cow.Map[*entryList]
}

// headerIndex indexes entries by the values of one header.
type headerIndex struct {
	name   expression.HeaderName
	values cow.Map[*entryList] // lowercase keys
}

func (x *index) match(q *Request, rest string, best *entry) *entry {
	if x.unkeyed != nil {
		best = x.unkeyed.match(q, rest, best)
	}
	x.eachList(q, func(l *entryList) { best = l.match(q, rest, best) })
	return best
}

func (x *index) eachMatch(q *Request, rest string, fn func(e *entry)) {
	if x.unkeyed != nil {
		x.unkeyed.eachMatch(q, rest, fn)
	}
	x.eachList(q, func(l *entryList) { l.eachMatch(q, rest, fn) })
}

// eachList calls fn with each list whose key (method, header value, SNI or substring) matches q. It
// skips x.unkeyed.
func (x *index) eachList(q *Request, fn func(l *entryList)) {
	if x.methods.Len() > 0 {
		if l, ok := x.methods.Get(q.Method); ok {
			fn(l)
		}
	}
	for i := range x.headers {
		h := &x.headers[i]
		if q.Header == nil {
			break
		}
		name := h.name.In(q.Header)
		for _, f := range q.Header.Fields() {
			if !pdk.EqualFold(f.Name, name) {
				continue
			}
			if l, ok := h.values.Get(q.Lower(f.Value)); ok {
				fn(l)
			}
		}
	}
	if x.allSNIs != nil {
		if !q.checksSNI() {
			fn(x.allSNIs)
		} else if l, ok := x.snis.Get(q.Lower(trimTrailingDot(q.SNI))); ok {
			fn(l)
		}
	}
	if x.filter != nil {
		for i := 0; i+substringLen <= len(q.Path); i++ {
			if text := q.Path[i : i+substringLen]; x.filter.has(text) {
				if l, ok := x.bySubstring.Get(text); ok {
					fn(l)
				}
			}
		}
	}
}

// mutable returns x if the editor owns it, and otherwise a copy that it owns.
func (x *index) mutable(ed *editor) *index {
	switch {
	case x == nil:
		return &index{owner: ed.owner}
	case x.owner == ed.owner:
		return x
	}
	c := *x
	c.owner = ed.owner
	c.headers = slices.Clone(x.headers)
	if x.filter != nil {
		filter := *x.filter
		c.filter = &filter
	}
	return &c
}

func (x *index) add(e *entry, ed *editor) {
	x.size++
	switch e.indexKind() {
	case indexBySubstring:
		// Choose the substring with the fewest entries.
		fewest, by := -1, ""
		for _, text := range e.matcher.substrings {
			l, _ := x.bySubstring.Get(text)
			if n := l.len(); fewest < 0 || n < fewest {
				fewest, by = n, text
			}
		}
		x.bySubstring = addToMap(x.bySubstring, by, e, ed)
		if x.filter == nil {
			x.filter = &substringFilter{}
		}
		x.filter.add(by)
	case indexByHeader:
		c := x.mostSelectiveHeader(e)
		h := x.header(c.name)
		for _, v := range c.values {
			h.values = addToMap(h.values, v, e, ed)
		}
	case indexBySNI:
		for _, s := range e.route.conditions.snis {
			x.snis = addToMap(x.snis, s, e, ed)
		}
		x.allSNIs = x.allSNIs.mutable(ed)
		x.allSNIs.add(e, ed)
	case indexByMethod:
		for _, m := range e.route.conditions.methods {
			x.methods = addToMap(x.methods, m, e, ed)
		}
	default:
		x.unkeyed = x.unkeyed.mutable(ed)
		x.unkeyed.add(e, ed)
	}
}

// remove removes an entry from every list that may contain it.
func (x *index) remove(e *entry, ed *editor) {
	x.size--
	switch e.indexKind() {
	case indexBySubstring:
		for _, text := range e.matcher.substrings {
			x.bySubstring = removeFromMap(x.bySubstring, text, e, ed)
		}
	case indexByHeader:
		for _, c := range e.route.conditions.headers {
			if !e.route.mayIndexHeader(&c) {
				continue
			}
			h := x.header(c.name)
			for _, v := range c.values {
				h.values = removeFromMap(h.values, v, e, ed)
			}
		}
		x.headers = slices.DeleteFunc(x.headers, func(h headerIndex) bool { return h.values.Len() == 0 })
	case indexBySNI:
		for _, s := range e.route.conditions.snis {
			x.snis = removeFromMap(x.snis, s, e, ed)
		}
		x.allSNIs = x.allSNIs.mutable(ed)
		x.allSNIs.remove(e)
		if len(x.allSNIs.entries) == 0 {
			x.allSNIs = nil
		}
	case indexByMethod:
		for _, m := range e.route.conditions.methods {
			x.methods = removeFromMap(x.methods, m, e, ed)
		}
	default:
		x.unkeyed = x.unkeyed.mutable(ed)
		x.unkeyed.remove(e)
	}
}

// entries returns all entries without duplicates.
func (x *index) entries() []*entry {
	seen := map[*entry]struct{}{}
	var out []*entry
	collect := func(l *entryList) {
		for _, e := range l.entries {
			if _, ok := seen[e]; !ok {
				seen[e] = struct{}{}
				out = append(out, e)
			}
		}
	}
	maps := []cow.Map[*entryList]{x.bySubstring, x.snis, x.methods}
	for i := range x.headers {
		maps = append(maps, x.headers[i].values)
	}
	for _, m := range maps {
		m.All(func(_ string, l *entryList) bool { collect(l); return true })
	}
	if x.unkeyed != nil {
		collect(x.unkeyed)
	}
	return out
}

// mostSelectiveHeader returns the header condition of e whose values index the fewest entries.
func (x *index) mostSelectiveHeader(e *entry) *headerCondition {
	headers, fewest, by := e.route.conditions.headers, -1, 0
	for i := range headers {
		if !e.route.mayIndexHeader(&headers[i]) {
			continue
		}
		n := 0
		for _, other := range x.headers {
			if other.name == headers[i].name {
				for _, v := range headers[i].values {
					l, _ := other.values.Get(v)
					n += 1 + l.len()
				}
			}
		}
		if fewest < 0 || n < fewest {
			fewest, by = n, i
		}
	}
	return &headers[by]
}

func (x *index) header(name expression.HeaderName) *headerIndex {
	for i := range x.headers {
		if x.headers[i].name == name {
			return &x.headers[i]
		}
	}
	x.headers = append(x.headers, headerIndex{name: name})
	return &x.headers[len(x.headers)-1]
}

func (l *entryList) len() int {
	if l == nil {
		return 0
	}
	return len(l.entries)
}

func addToMap(m cow.Map[*entryList], key string, e *entry, ed *editor) cow.Map[*entryList] {
	old, ok := m.Get(key)
	l := old.mutable(ed)
	l.add(e, ed)
	if ok && l == old {
		return m
	}
	return m.With(key, l)
}

// removeFromMap returns m without e under key. The entry need not be present.
func removeFromMap(m cow.Map[*entryList], key string, e *entry, ed *editor) cow.Map[*entryList] {
	old, ok := m.Get(key)
	if !ok || !slices.Contains(old.entries, e) {
		return m
	}
	l := old.mutable(ed)
	l.remove(e)
	if len(l.entries) == 0 {
		edit := m.Edit()
		edit.Delete(key)
		return edit.Done()
	}
	if l == old {
		return m
	}
	return m.With(key, l)
}

// substringFilter is a Bloom filter over the substrings of an index. Bits are not cleared when a
// substring is removed.
type substringFilter [1 << 10]uint64

func substringHash(s string) uint32 {
	h := uint32(s[0]) | uint32(s[1])<<8 | uint32(s[2])<<16 | uint32(s[3])<<24
	return h * 2654435761 >> 16
}

func (f *substringFilter) add(s string) { h := substringHash(s); f[h>>6] |= 1 << (h & 63) }

func (f *substringFilter) has(s string) bool { h := substringHash(s); return f[h>>6]&(1<<(h&63)) != 0 }
