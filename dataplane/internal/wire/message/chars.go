package message

import (
	"encoding/binary"
	"unsafe"
)

// Character classes.
const (
	classToken  = 1 << iota // tchar of RFC 9110
	classMethod             // A-Z - _
	classTarget             // visible ASCII except #, and bytes above 0x7f
	classHost               // reg-name and IPv4
	classHex
	classDigit
	className // A-Z a-z 0-9 - _
)

var charClasses = func() (t [256]uint8) {
	set := func(class uint8, s string) {
		for i := range len(s) {
			t[s[i]] |= class
		}
	}
	const (
		upper = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
		lower = "abcdefghijklmnopqrstuvwxyz"
		digit = "0123456789"
	)
	set(classToken, upper+lower+digit+"!#$%&'*+-.^_`|~")
	set(classMethod, upper+"-_")
	set(className, upper+lower+digit+"-_")
	set(classHost, upper+lower+digit+"-._~!$&'()*+;=%")
	set(classHex, digit+"abcdefABCDEF")
	set(classDigit, digit)
	for c := 0x21; c < 256; c++ {
		if c != '#' && c != 0x7f {
			t[c] |= classTarget
		}
	}
	return t
}()

func isInCharClass(c byte, class uint8) bool { return charClasses[c]&class != 0 }

// allInClass reports whether every byte of s is in class.
func allInClass(s string, class uint8) bool {
	for ; len(s) >= 4; s = s[4:] {
		class &= charClasses[s[0]] & charClasses[s[1]] & charClasses[s[2]] & charClasses[s[3]]
	}
	for i := range len(s) {
		class &= charClasses[s[i]]
	}
	return class != 0
}

// ValidName reports whether s is a valid header name.
func ValidName(s string) bool { return s != "" && allInClass(s, classToken) }

// IsForwardableName reports whether a request header name has only letters, digits, "-" and "_". Other
// headers are dropped by default, as in nginx, because upstreams that map names to variables could confuse them
// with another header.
func IsForwardableName(s string) bool { return allInClass(s, className) }

// IsHarmlessName reports whether s is a valid header name that no upstream would read as an identity header.
func IsHarmlessName(s string) bool { return ValidName(s) && !IsIdentityHeader(s) }

// ValidValue reports whether s is a valid header value: it has no control bytes other than tab.
func ValidValue(s string) bool {
	if len(s) < 8 {
		return hasNoControlBytes(s)
	}
	b := []byte(s) // only read, so the compiler makes no copy
	found := unprintableMask(b[len(b)-8:])
	for ; len(b) > 32; b = b[32:] {
		found |= unprintableMask(b) | unprintableMask(b[8:]) | unprintableMask(b[16:]) | unprintableMask(b[24:])
	}
	for ; len(b) > 8; b = b[8:] {
		found |= unprintableMask(b)
	}
	return found&0x8080808080808080 == 0 || hasNoControlBytes(s)
}

// unprintableMask checks the first eight bytes of b at once (SWAR). If any of them is below 0x20 or
// above 0x7e, some byte of the result has its high bit set.
func unprintableMask(b []byte) uint64 {
	const ones = 0x0101010101010101
	w := binary.LittleEndian.Uint64(b)
	return (w - ones*0x20) | (w + ones)
}

// EscapeValue percent-encodes the control bytes that are invalid in a header value, so that client
// input cannot inject a line break.
func EscapeValue(s string) string {
	if ValidValue(s) {
		return s
	}
	const digits = "0123456789ABCDEF"
	b := make([]byte, 0, len(s)+16)
	for i := range len(s) {
		if c := s[i]; hasNoControlBytes(s[i : i+1]) {
			b = append(b, c)
		} else {
			b = append(b, '%', digits[c>>4], digits[c&15])
		}
	}
	return string(b)
}

// ValidTarget reports whether s is a valid target for a request line.
func ValidTarget(s string) bool { return s != "" && allInClass(s, classTarget) }

// ValidMethod reports whether s is a valid method.
func ValidMethod(s string) bool { return s != "" && allInClass(s, classToken) }

func hasNoControlBytes(s string) bool {
	for i := range len(s) {
		if c := s[i]; (c < 0x20 && c != '\t') || c == 0x7f {
			return false
		}
	}
	return true
}

// unsafeString returns b as a string that shares its memory.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
