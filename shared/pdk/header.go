package pdk

import "strings"

// Field is one header field. Name keeps the letter case in which it was received or set.
type Field struct {
	Name, Value string
}

// Header is an ordered list of header fields. Names are compared case-insensitively (ASCII only). The
// zero value is an empty header, ready to use. It is not safe for concurrent use.
type Header struct {
	fields []Field
}

// Fields returns the fields in order. The slice is valid until h is next modified, and the caller must
// not modify it.
func (h *Header) Fields() []Field { return h.fields }

// Len returns the number of fields.
func (h *Header) Len() int { return len(h.fields) }

// Get returns the value of the first field with the given name, or "".
func (h *Header) Get(name string) string {
	for i := range h.fields {
		if EqualFold(h.fields[i].Name, name) {
			return h.fields[i].Value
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
	i := h.index(name)
	if i < 0 {
		h.fields = append(h.fields, Field{name, value})
		return
	}
	h.fields[i] = Field{name, value}
	h.deleteFrom(i+1, name)
}

// Add appends a field.
func (h *Header) Add(name, value string) {
	h.fields = append(h.fields, Field{name, value})
}

// Del removes all fields with the given name.
func (h *Header) Del(name string) { h.deleteFrom(0, name) }

// DelFunc removes the fields for which drop returns true.
func (h *Header) DelFunc(drop func(f *Field) bool) {
	kept := h.fields[:0]
	for i := range h.fields {
		if !drop(&h.fields[i]) {
			kept = append(kept, h.fields[i])
		}
	}
	h.fields = kept
}

// CopyFrom replaces the fields of h with a copy of those in from.
func (h *Header) CopyFrom(from *Header) { h.fields = append(h.fields[:0], from.fields...) }

// Reset removes all fields but keeps the allocated capacity.
func (h *Header) Reset() {
	clear(h.fields)
	h.fields = h.fields[:0]
}

func (h *Header) index(name string) int {
	for i := range h.fields {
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
func EqualFold(a, b string) bool {
	if len(a) != len(b) {
		return false
	}
	for i := len(a) - 1; i >= 0; i-- { // backward, because header names often share a prefix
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
