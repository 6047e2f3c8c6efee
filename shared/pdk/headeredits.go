package pdk

import (
	"slices"
	"strings"
)

// headerEdits holds the names that were passed to a Header's Set, Add and Del.
type headerEdits struct {
	// active is set from TrackEdits until Reset.
	active bool
	names  []string
	// reserved holds what DelReserved has removed.
	reserved []Field
	// room backs names, and is enough for most requests.
	room [16]string
}

// TrackEdits declares that the fields so far are the client's. Until Reset, Set, Add and Del then also remove the
// client's other spellings of their name: Del("X-User-Id") removes X_User_Id, which CGI-style upstreams read
// as the same header. A spelling that was itself set or added stays, so a plugin can send both.
//
// For the host.
func (h *Header) TrackEdits() {
	if h.edits == nil {
		h.edits = new(headerEdits)
		h.edits.names = h.edits.room[:0]
	}
	h.edits.active = true
}

// InheritEdits is like TrackEdits for a copy of from. The copy shares no memory with it.
//
// For the host.
func (h *Header) InheritEdits(from *Header) {
	h.TrackEdits()
	if from.edits == nil {
		return
	}
	for _, name := range from.edits.names {
		h.edits.names = append(h.edits.names, strings.Clone(name))
	}
}

// CopyWithEdits is like [Header.CopyFrom], but also takes over which names count as edited. It reuses the memory of h.
//
// For the host.
func (h *Header) CopyWithEdits(from *Header) {
	h.CopyFrom(from)
	h.TrackEdits()
	h.edits.names = append(h.edits.names[:0], from.EditedNames()...)
}

// EditedNames returns the names for which [Header.IsEdited] is true, in the order of their edits. A name may be repeated.
//
// For the host.
func (h *Header) EditedNames() []string {
	if h.edits == nil {
		return nil
	}
	return h.edits.names
}

// IsEdited reports whether a header was set, added or removed since TrackEdits, in any spelling.
//
// For bundled plugins.
func (h *Header) IsEdited(name string) bool {
	return h.edits != nil && slices.ContainsFunc(h.edits.names, func(edited string) bool { return SameHeaderName(edited, name) })
}

func (h *Header) tracksEdits() bool { return h.edits != nil && h.edits.active }

// recordEdit notes name, and removes the client's other spellings of it.
func (h *Header) recordEdit(name string) {
	e := h.edits
	if n := len(e.names); n > 0 && e.names[n-1] == name { // as for each value of a list
		return
	}
	if len(e.names) < len(e.room) || !e.has(name) { // a search costs more than a duplicate, but a loop must not grow the list
		e.names = append(e.names, name)
	}
	if h.names&nameBit(name) == 0 {
		return
	}

	for i := range h.fields {
		if other := h.fields[i].Name; len(other) == len(name) && SameHeaderName(other, name) && !EqualFold(other, name) {
			h.DelFunc(func(f *Field) bool { return SameHeaderName(f.Name, name) && !e.has(f.Name) })
			return
		}
	}
}

// has reports whether this very spelling was edited.
func (e *headerEdits) has(name string) bool {
	return slices.ContainsFunc(e.names, func(edited string) bool { return EqualFold(edited, name) })
}

func (e *headerEdits) reset() {
	if len(e.names)+len(e.reserved) > 0 {
		clear(e.names)
		e.names = e.names[:0]
		e.reserved = nil
	}
	e.active = false
}

// SameHeaderName reports whether two names are spellings of one header. It ignores case and treats all
// punctuation as "-", as CGI-style upstreams may.
func SameHeaderName(a, b string) bool {
	if len(a) != len(b) {
		return false
	}
	for i := len(a) - 1; i >= 0; i-- { // backward, because names often share a prefix
		if foldedNameBytes[a[i]] != foldedNameBytes[b[i]] {
			return false
		}
	}
	return true
}

// foldedNameBytes maps the bytes that SameHeaderName treats as equal to the same value.
var foldedNameBytes = func() (folded [256]byte) {
	for c := range folded {
		folded[c] = byte(c) | 0x20
	}
	for _, c := range "!#$%&'*+.^_`|~" {
		folded[c] = '-'
	}
	return folded
}()
