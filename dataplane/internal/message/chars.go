package message

import (
	"encoding/binary"
	"unsafe"
)

// Classes of a byte.
const (
	classToken  = 1 << iota // tchar of RFC 9110
	classMethod             // A-Z - _
	classTarget             // visible ASCII without # and above 0x7f
	classHost               // reg-name, IPv4, and the brackets and colons of IPv6 and ports
	classHex
	classDigit
	className // A-Z a-z 0-9 - _
)

var classes = func() (t [256]uint8) {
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
	set(classHost, upper+lower+digit+"-._~!$&'()*+;=%[]:")
	set(classHex, digit+"abcdefABCDEF")
	set(classDigit, digit)
	for c := 0x21; c < 256; c++ {
		if c != '#' && c != 0x7f {
			t[c] |= classTarget
		}
	}
	return t
}()

func is(c byte, class uint8) bool { return classes[c]&class != 0 }

// all reports whether every byte is of one class.
func all(s string, class uint8) bool {
	for ; len(s) >= 4; s = s[4:] {
		class &= classes[s[0]] & classes[s[1]] & classes[s[2]] & classes[s[3]]
	}
	for i := range len(s) {
		class &= classes[s[i]]
	}
	return class != 0
}

// ValidName tells whether s may be the name of a field.
func ValidName(s string) bool { return s != "" && all(s, classToken) }

// PlainName tells whether a name of a request's field is passed on: one that has other
// bytes than letters, digits, - and _ is dropped, as nginx does. Upstreams that make
// variables of names could take it for another one.
func PlainName(s string) bool { return all(s, className) }

// ValidValue tells whether s may be the value of a field: no control bytes other
// than the tab.
func ValidValue(s string) bool {
	if len(s) < 8 {
		return plain(s)
	}
	b := unsafe.Slice(unsafe.StringData(s), len(s))
	found := unprintable(b[len(b)-8:])
	for ; len(b) > 32; b = b[32:] {
		found |= unprintable(b) | unprintable(b[8:]) | unprintable(b[16:]) | unprintable(b[24:])
	}
	for ; len(b) > 8; b = b[8:] {
		found |= unprintable(b)
	}
	return found&0x8080808080808080 == 0 || plain(s)
}

// unprintable sets the high bit of some byte if any of the first eight is below 0x20 or above 0x7e (SWAR).
func unprintable(b []byte) uint64 {
	const ones = 0x0101010101010101
	w := binary.LittleEndian.Uint64(b)
	return (w - ones*0x20) | (w + ones)
}

// PlainValue returns s with the control bytes that no value may have written as %0D and the
// like, so that nothing a program was told by a client ends a line.
func PlainValue(s string) string {
	if ValidValue(s) {
		return s
	}
	const digits = "0123456789ABCDEF"
	b := make([]byte, 0, len(s)+16)
	for i := range len(s) {
		if c := s[i]; plain(s[i : i+1]) {
			b = append(b, c)
		} else {
			b = append(b, '%', digits[c>>4], digits[c&15])
		}
	}
	return string(b)
}

// ValidTarget tells whether s may stand in a request line.
func ValidTarget(s string) bool { return s != "" && all(s, classTarget) }

// ValidMethod tells whether s may be a method.
func ValidMethod(s string) bool { return s != "" && all(s, classToken) }

func plain(s string) bool {
	for i := range len(s) {
		if c := s[i]; c < 0x20 && c != '\t' || c == 0x7f {
			return false
		}
	}
	return true
}

// view returns b as a string that shares its memory.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
