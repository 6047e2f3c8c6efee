package pdk

import "strings"

// Field is one header field. Name keeps the letter case in which it was received or set.
type Field struct {
	Name, Value string
}

// Header is an ordered list of header fields. Names are compared case-insensitively (ASCII only). The
// zero value is an empty header, ready to use. It is not safe for concurrent use.
//
// In Request.Header, Set, Add and Del also remove the client's other spellings of the name, such as X_User_Id
// for X-User-Id.
type Header struct {
	fields []Field
	// names is a Bloom filter of the fields' names. It lets Set add a new name without a search.
	names uint64
	// edits is nil until TrackEdits is first called.
	edits *headerEdits
}

// nameBit returns the bit of a name in Header.names. All spellings of a name have the same bit.
func nameBit(name string) uint64 {
	n := uint(len(name))
	if n < 2 {
		return 1
	}
	return 1 << ((n*5 + uint(foldedNameBytes[name[n-2]])) % 64)
}

// Fields returns the fields in order. The slice is valid until h is next modified, and the caller must
// not modify it.
func (h *Header) Fields() []Field { return h.fields }

// Len returns the number of fields.
func (h *Header) Len() int { return len(h.fields) }

// Get returns the value of the first field with the given name, or "".
func (h *Header) Get(name string) string {
	for _, f := range h.fields[h.firstCandidate(name):] {
		if EqualFold(f.Name, name) {
			return f.Value
		}
	}
	return ""
}

// Has reports whether there is a field with the given name.
func (h *Header) Has(name string) bool { return h.index(name) >= 0 }

// ResolveName returns the name to use for looking up a user-supplied header name, in which underscores
// may stand for hyphens. If no field has exactly that name but one has its hyphenated form, it returns
// that field's name. Otherwise it returns name. It does not allocate.
func (h *Header) ResolveName(name string) string {
	if strings.IndexByte(name, '_') < 0 || h.Has(name) {
		return name
	}
	for i := range h.fields {
		if equalsHyphenated(h.fields[i].Name, name) {
			return h.fields[i].Name
		}
	}
	return name
}

// Count returns the number of fields with the given name.
func (h *Header) Count(name string) int {
	n := 0
	for i := range h.fields {
		if EqualFold(h.fields[i].Name, name) {
			n++
		}
	}
	return n
}

// Values appends the values of all fields with the given name to dst and returns the result.
func (h *Header) Values(dst []string, name string) []string {
	for i := range h.fields {
		if EqualFold(h.fields[i].Name, name) {
			dst = append(dst, h.fields[i].Value)
		}
	}
	return dst
}

// Set replaces the first field with the given name, keeping its position, and removes the others. If
// there is none, it appends a field.
func (h *Header) Set(name, value string) {
	if h.tracksEdits() {
		h.recordEdit(name)
	}
	h.SetExact(name, value)
}

// SetExact is a quicker Set for a name that has no other spellings here, as the gateway has dropped those of X-Real-IP.
//
// For the host.
func (h *Header) SetExact(name, value string) {
	bit := nameBit(name)
	if h.names&bit != 0 {
		if i := h.index(name); i >= 0 {
			h.fields[i] = Field{name, value}
			h.deleteFrom(i+1, name)
			return
		}
	}
	h.names |= bit
	h.fields = append(h.fields, Field{name, value})
}

// Add appends a field.
func (h *Header) Add(name, value string) {
	if h.tracksEdits() {
		h.recordEdit(name)
	}
	h.AddExact(name, value)
}

// AddExact is to Add as [Header.SetExact] is to Set. It is also for parsers.
//
// For bundled plugins.
func (h *Header) AddExact(name, value string) {
	h.names |= nameBit(name)
	h.fields = append(h.fields, Field{name, value})
}

// Del removes all fields with the given name.
func (h *Header) Del(name string) {
	if h.tracksEdits() {
		h.recordEdit(name)
	}
	h.DelExact(name)
}

// DelExact is to Del as [Header.SetExact] is to Set.
//
// For the host.
func (h *Header) DelExact(name string) { h.deleteFrom(h.firstCandidate(name), name) }

// DelFunc removes the fields for which drop returns true, and no other spellings of them.
func (h *Header) DelFunc(drop func(f *Field) bool) {
	kept := h.fields[:0]
	for i := range h.fields {
		if !drop(&h.fields[i]) {
			h.names |= nameBit(h.fields[i].Name) // drop may have renamed it
			kept = append(kept, h.fields[i])
		}
	}
	h.fields = kept
}

// CopyFrom replaces the fields of h with a copy of those in from.
func (h *Header) CopyFrom(from *Header) {
	h.fields = append(h.fields[:0], from.fields...)
	h.names = from.names
}

// Reset removes all fields but keeps the allocated capacity.
func (h *Header) Reset() {
	clear(h.fields)
	h.fields = h.fields[:0]
	h.names = 0
	if h.edits != nil {
		h.edits.reset()
	}
}

// firstCandidate returns the index of the first field that may have the name, or the number of fields.
// Most names that are looked up are absent, and this loop rules them out without calling EqualFold.
func (h *Header) firstCandidate(name string) int {
	last := len(name) - 1
	if last < 0 {
		return 0
	}
	for i, f := range h.fields {
		if len(f.Name) == len(name) && f.Name[last]|0x20 == name[last]|0x20 {
			return i
		}
	}
	return len(h.fields)
}

func (h *Header) index(name string) int {
	for i := h.firstCandidate(name); i < len(h.fields); i++ {
		if EqualFold(h.fields[i].Name, name) {
			return i
		}
	}
	return -1
}

func (h *Header) deleteFrom(from int, name string) {
	for from < len(h.fields) && !EqualFold(h.fields[from].Name, name) {
		from++ // fields before the first match need not be moved
	}
	kept := h.fields[:from]
	for i := from; i < len(h.fields); i++ {
		if !EqualFold(h.fields[i].Name, name) {
			kept = append(kept, h.fields[i])
		}
	}
	h.fields = kept
}

// Hyphenate replaces the underscores in name with hyphens, as nginx does for user-supplied response
// header names.
func Hyphenate(name string) string { return strings.ReplaceAll(name, "_", "-") }

// equalsHyphenated reports whether hyphenated equals Hyphenate(name), ignoring case.
func equalsHyphenated(hyphenated, name string) bool {
	i := strings.IndexByte(name, '_')
	if i < 0 {
		return EqualFold(hyphenated, name)
	}
	return len(hyphenated) == len(name) && hyphenated[i] == '-' && EqualFold(hyphenated[:i], name[:i]) && equalsHyphenated(hyphenated[i+1:], name[i+1:])
}

// EqualFold reports whether a and b are equal under ASCII case folding.
func EqualFold(a, b string) bool { return len(a) == len(b) && equalFoldSameLength(a, b) }

// equalFoldSameLength compares backward, because header names often share a prefix.
func equalFoldSameLength(a, b string) bool {
	b = b[:len(a)]
	if n := len(a); n >= 8 { // most names are decided by their first and last eight bytes
		const caseBits = 0x2020202020202020
		difference := firstWord(a[n-8:]) ^ firstWord(b[n-8:])
		if difference&^caseBits != 0 {
			return false
		}
		if difference == 0 && n <= 16 && firstWord(a) == firstWord(b) {
			return true
		}
	}

	for i := len(a) - 1; i >= 0; i-- {
		x, y := a[i], b[i]
		if x == y {
			continue
		}
		if x|0x20 != y|0x20 || x|0x20 < 'a' || x|0x20 > 'z' {
			return false
		}
	}
	return true
}

// firstWord returns the first eight bytes of s. The compiler makes it one load.
func firstWord(s string) uint64 {
	_ = s[7]
	return uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 | uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
}

// HasToken reports whether a comma-separated header lists a token, ignoring case and parameters.
func (h *Header) HasToken(name, token string) bool {
	fields := h.Fields()
	for i := range fields {
		if !EqualFold(fields[i].Name, name) {
			continue
		}
		for part := range strings.SplitSeq(fields[i].Value, ",") {
			part, _, _ = strings.Cut(part, ";")
			if EqualFold(strings.TrimSpace(part), token) {
				return true
			}
		}
	}
	return false
}
