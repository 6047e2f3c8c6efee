package pdk

import (
	"strconv"
	"unsafe"
)

// arenaChunkBytes is the size of an arena's buffer in bytes. It is enough for a typical exchange.
const arenaChunkBytes = 1024

// Arena builds short strings in a buffer that is reused between requests, which avoids allocations.
// Strings from an exchange's arena, Exchange.Text, are valid until the exchange is released. The zero
// value is ready to use. It is not safe for concurrent use.
type Arena struct {
	chunk []byte
}

// Concat returns the concatenation of parts.
func (t *Arena) Concat(parts ...string) string {
	n := 0
	for _, p := range parts {
		n += len(p)
	}
	b := t.reserve(n)
	for _, p := range parts {
		b = append(b, p...)
	}
	return t.commit(b)
}

// CopyBytes returns a copy of b as a string.
func (t *Arena) CopyBytes(b []byte) string {
	return t.commit(append(t.reserve(len(b)), b...))
}

// Int returns n formatted in decimal.
func (t *Arena) Int(n int64) string {
	if 0 <= n && n < 100 {
		return strconv.Itoa(int(n)) // a constant
	}
	return t.commit(strconv.AppendInt(t.reserve(20), n, 10))
}

// Reserve returns an empty slice with capacity for at least n bytes. Append to it, and pass the result
// to [Arena.Commit]. No other method of the arena may be called in between.
func (t *Arena) Reserve(n int) []byte { return t.reserve(n) }

// Commit returns b as a string without copying it. b must be the result of appending to the slice that
// [Arena.Reserve] returned, and must not be modified afterwards.
func (t *Arena) Commit(b []byte) string { return t.commit(b) }

func (t *Arena) reserve(n int) []byte {
	if cap(t.chunk)-len(t.chunk) < n {
		// Allocate a new buffer. Strings built earlier stay valid, because they still reference the old
		// one.
		t.chunk = make([]byte, 0, max(arenaChunkBytes, n))
	}
	return t.chunk[len(t.chunk):]
}

func (t *Arena) commit(b []byte) string {
	if len(b) == 0 {
		return ""
	}
	// b is in the chunk unless an append outgrew the reserved space and reallocated it.
	if used := len(t.chunk); cap(t.chunk)-used >= len(b) && unsafe.SliceData(t.chunk[used:cap(t.chunk)]) == unsafe.SliceData(b) {
		t.chunk = t.chunk[:used+len(b)]
	}
	return unsafe.String(unsafe.SliceData(b), len(b))
}

func (t *Arena) reset() {
	if cap(t.chunk) > 64*arenaChunkBytes {
		t.chunk = nil
	}
	t.chunk = t.chunk[:0]
}
