// Package urlpath normalizes and escapes URL paths as Kong does, so that route validation and
// request matching agree.
package urlpath

import (
	"bytes"
	"strings"
	"unicode"
)

// Normalize returns the form of a path that routes match: dot segments resolved, double slashes
// merged, and percent-escapes decoded, except those of reserved characters, which are upper-cased.
// The result may contain any byte; Escape makes it valid in a URL again.
func Normalize(s string) string {
	if !needsNormalizing(s) {
		return s
	}

	s = normalizeEscapes(s, reserved)
	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); {
		if s[i] != '/' {
			out = append(out, s[i])
			i++
			continue
		}

		for i < len(s) && s[i] == '/' {
			i++
		}
		end := strings.IndexByte(s[i:], '/')
		if end < 0 {
			end = len(s) - i
		}
		switch segment := s[i : i+end]; segment {
		case ".":
			i += end
			if i == len(s) {
				out = append(out, '/')
			}
		case "..":
			if j := bytes.LastIndexByte(out, '/'); j >= 0 {
				out = out[:j]
			}
			i += end
			if i == len(s) {
				out = append(out, '/')
			}
		default:
			out = append(out, '/')
		}
	}

	if len(out) == 0 {
		return "/"
	}
	return string(out)
}

// Escape percent-encodes the bytes that are invalid in a URL, such as spaces, quotes, braces and
// non-ASCII bytes. Existing escapes are kept. It does not allocate if there are no such bytes.
func Escape(s string) string {
	for i := range len(s) {
		if !urlBytes[s[i]] {
			return escape(s)
		}
	}
	return s
}

// urlBytes marks the bytes that are valid in a URL: the unreserved and reserved characters, and "%".
var urlBytes = func() (t [256]bool) {
	for c := range t {
		t[c] = c > ' ' && c < 0x7f && !strings.ContainsRune("\"<>\\^`{|}", rune(c))
	}
	return t
}()

func escape(s string) string {
	b := make([]byte, 0, len(s)+16)
	for i := range len(s) {
		if c := s[i]; urlBytes[c] {
			b = append(b, c)
		} else {
			b = append(b, '%', hexDigits[c>>4], hexDigits[c&15])
		}
	}
	return string(b)
}

func needsNormalizing(s string) bool {
	return strings.Contains(s, "//") || strings.Contains(s, "/.") || strings.Contains(s, "%")
}

// reserved are the characters that mean something else when they are not escaped.
const reserved = "!*'();:@&=+$,/?%#[]"

// normalizeEscapes decodes all escapes, except those of the kept characters.
func normalizeEscapes(s, kept string) string {
	if !strings.Contains(s, "%") {
		return s
	}
	return string(appendUnescaped(make([]byte, 0, len(s)), s, kept))
}

func appendUnescaped(b []byte, s, kept string) []byte {
	var isKept [256]bool
	for _, c := range []byte(kept) {
		isKept[c] = true
	}

	for i := 0; i < len(s); i++ {
		if s[i] != '%' {
			b = append(b, s[i])
			continue
		}

		c, ok := decodeEscape(s[i:])
		switch {
		case !ok:
			b = append(b, '%')
			continue
		case isKept[c]:
			b = append(b, '%', hexDigits[c>>4], hexDigits[c&15])
		default:
			b = append(b, c)
		}
		i += 2
	}
	return b
}

const hexDigits = "0123456789ABCDEF"

// hexValues maps a digit to its value, and any other byte to 255.
var hexValues = func() (t [256]byte) {
	for c := range t {
		t[c] = byte(strings.IndexRune(hexDigits, unicode.ToUpper(rune(c))))
	}
	return t
}()

// decodeEscape decodes the percent-escape at the start of s.
func decodeEscape(s string) (byte, bool) {
	if len(s) < 3 || s[0] != '%' {
		return 0, false
	}
	hi, lo := hexValues[s[1]], hexValues[s[2]]
	return hi<<4 | lo, hi|lo < 16
}
