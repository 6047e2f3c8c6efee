package urlpath

import (
	"bytes"
	"slices"
	"strings"
)

// Readings returns the paths as which servers read a path, starting with the path itself. A server takes some of
// these steps, in its own order:
//
//   - drop ";" and the rest of its segment, as Tomcat does;
//   - read "%2F" as a slash, as nginx does;
//   - decode the other reserved characters, such as "%40";
//   - read a backslash as a slash, as Sinatra does;
//   - merge repeated slashes;
//   - resolve "." and "..".
//
// For example, "/a;x/..%2Fb" has the reading "/b". The path must start with a slash, and have the escapes that
// Normalize leaves. climbs is set if a reading has a ".." that goes above the root.
//
// Before each pass over a path, Readings calls spend with its length. If that returns false, the results are incomplete.
func Readings(path string, spend func(bytes int) bool) (list []string, climbs bool) {
	steps := [...]struct {
		// sign is in every path that the step changes.
		sign string
		take func(b []byte, path string) []byte
	}{
		{";", appendWithoutParameters},
		{"%2F", appendWithDecodedSlashes},
		{"%", func(b []byte, path string) []byte { return appendUnescaped(b, path, "%?#/") }},
		{`\`, appendWithoutBackslashes},
		{"//", appendWithMergedSlashes},
		{"/.", func(b []byte, path string) []byte {
			b, aboveRoot := appendResolved(b, path)
			climbs = climbs || aboveRoot
			return b
		}},
	}

	list = []string{path}
	next := make([]byte, 0, len(path))
	isNext := func(known string) bool { return known == string(next) }
	for i := 0; i < len(list) && spend(len(list[i])); i++ {
		for _, step := range steps {
			if !strings.Contains(list[i], step.sign) || !spend(len(list[i])) {
				continue
			}
			next = step.take(next[:0], list[i])
			if !slices.ContainsFunc(list, isNext) {
				list = append(list, string(next))
			}
		}
	}
	return list, climbs
}

// HasReadings reports whether a result of Normalize may have other readings than itself.
func HasReadings(normalized string) bool { return strings.ContainsAny(normalized, `;%\`) }

// NormalizeEscapes is the part of Normalize that decodes escapes. It leaves dot segments and repeated slashes.
func NormalizeEscapes(s string) string { return normalizeEscapes(s, reserved) }

func appendWithoutParameters(b []byte, path string) []byte {
	isParameter := false
	for _, c := range []byte(path) {
		isParameter = c == ';' || (isParameter && c != '/')
		if !isParameter {
			b = append(b, c)
		}
	}
	return b
}

func appendWithDecodedSlashes(b []byte, path string) []byte {
	for i := 0; i < len(path); i++ {
		c := path[i]
		if c == '%' && strings.HasPrefix(path[i:], "%2F") {
			c = '/'
			i += 2
		}
		b = append(b, c)
	}
	return b
}

func appendWithoutBackslashes(b []byte, path string) []byte {
	for _, c := range []byte(path) {
		if c == '\\' {
			c = '/'
		}
		b = append(b, c)
	}
	return b
}

func appendWithMergedSlashes(b []byte, path string) []byte {
	var previous byte
	for _, c := range []byte(path) {
		if c != '/' || previous != '/' {
			b = append(b, c)
		}
		previous = c
	}
	return b
}

// appendResolved is RFC 3986's remove_dot_segments. Unlike in path.Clean, ".." also cancels an empty segment. b must be empty.
func appendResolved(b []byte, path string) (resolved []byte, aboveRoot bool) {
	for i := 0; i < len(path); i++ {
		dots := 0
		if path[i] == '/' {
			dots = dotSegmentAt(path[i+1:])
		}
		if dots == 0 {
			b = append(b, path[i])
			continue
		}

		if dots == len("..") {
			aboveRoot = aboveRoot || len(b) == 0
			b = b[:max(bytes.LastIndexByte(b, '/'), 0)]
		}
		i += dots
		if i == len(path)-1 {
			b = append(b, '/')
		}
	}
	return b, aboveRoot
}

// dotSegmentAt returns the length of the segment with which s starts if that is "." or "..", and otherwise 0.
func dotSegmentAt(s string) int {
	n := 0
	for n < min(len(s), len("..")) && s[n] == '.' {
		n++
	}
	if n < len(s) && s[n] != '/' {
		return 0
	}
	return n
}

// AppendLower appends a normalized path with its ASCII letters in lower case, except in escapes such as "%2F".
func AppendLower(b []byte, path string) []byte {
	for i := 0; i < len(path); i++ {
		c := path[i]
		switch {
		case c == '%' && i+2 < len(path):
			b = append(b, path[i:i+3]...)
			i += 2
		case 'A' <= c && c <= 'Z':
			b = append(b, c-'A'+'a')
		default:
			b = append(b, c)
		}
	}
	return b
}
