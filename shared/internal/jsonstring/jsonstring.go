// Package jsonstring escapes JSON strings. JSON has several spellings for some characters, and stored
// hashes and clients depend on the bytes, so each kind of output has a fixed Style.
package jsonstring

import (
	"fmt"
	"unicode/utf8"
)

// The styles. Each escapes quotes, backslashes and the bytes below 0x20.
var (
	// Canonical is for stored and hashed entities.
	Canonical = newStyle(replaceInvalid, nil)
	// Log is for log entries.
	Log = newStyle(replaceInvalid, map[byte]string{0x7f: `\u007f`})
	// Message is for the gateway's own responses.
	Message = newStyle(keepInvalid, map[byte]string{0x7f: `\u007f`})
	// Script is for the tables that custom code sends as bodies. It escapes slashes, as Kong does.
	Script = newStyle(keepInvalid, map[byte]string{'/': `\/`, '\r': `\u000d`, '\t': `\u0009`})
	// CJSON is for Lua's cjson module.
	CJSON = newStyle(keepInvalid, map[byte]string{'/': `\/`, '\b': `\b`, '\f': `\f`, 0x7f: `\u007f`})
	// CJSONPlainSlash is CJSON with encode_escape_forward_slash turned off.
	CJSONPlainSlash = newStyle(keepInvalid, map[byte]string{'\b': `\b`, '\f': `\f`, 0x7f: `\u007f`})
)

// Replacements for a byte that is not valid UTF-8.
const (
	keepInvalid    = ""
	replaceInvalid = "\ufffd"
)

// Style is one way to spell strings.
type Style struct {
	// replacements is empty for a byte that is copied. Above ASCII, it applies only to invalid UTF-8.
	replacements [256]string
}

func newStyle(invalid string, overrides map[byte]string) *Style {
	st := new(Style)
	for c := range 0x20 {
		st.replacements[c] = fmt.Sprintf(`\u%04x`, c)
	}
	for c := utf8.RuneSelf; c < len(st.replacements); c++ {
		st.replacements[c] = invalid
	}
	for c, escape := range map[byte]string{'"': `\"`, '\\': `\\`, '\n': `\n`, '\r': `\r`, '\t': `\t`} {
		st.replacements[c] = escape
	}
	for c, escape := range overrides {
		st.replacements[c] = escape
	}
	return st
}

// AppendQuoted appends s to b as a JSON string.
func (st *Style) AppendQuoted(b []byte, s string) []byte {
	b = append(b, '"')
	b = st.AppendEscaped(b, s)
	return append(b, '"')
}

// AppendEscaped is AppendQuoted without the quotes.
func (st *Style) AppendEscaped(b []byte, s string) []byte {
	copied := 0
	for i := 0; i < len(s); i++ {
		c := s[i]
		if st.replacements[c] == "" {
			continue
		}
		if _, size := utf8.DecodeRuneInString(s[i:]); size > 1 {
			i += size - 1
			continue
		}
		b = append(b, s[copied:i]...)
		b = append(b, st.replacements[c]...)
		copied = i + 1
	}
	return append(b, s[copied:]...)
}
