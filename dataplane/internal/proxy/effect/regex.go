package effect

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxExample is the length in bytes at which the example of a regular expression stops growing.
const maxExample = 512

// lookaround matches an assertion such as (?!admin), which Go's parser lacks.
var lookaround = regexp.MustCompile(`\(\?<?[=!][^()]*\)`)

// exampleOf returns a short text that is likely to match a regular expression.
func exampleOf(pattern string) string { return exampler{}.of(pattern) }

// exampleOfPath is like exampleOf, but gives a wildcard two segments if it can take them. That shows how much
// of a path strip_path removes.
func exampleOfPath(pattern string) string { return exampler{spansSegments: true}.of(pattern) }

type exampler struct{ spansSegments bool }

func (e exampler) of(pattern string) string {
	re, err := syntax.Parse(lookaround.ReplaceAllString(pattern, ""), syntax.Perl)
	if err != nil {
		return schema.LiteralPrefix(pattern)
	}
	return string(e.appendTo(nil, re))
}

func (e exampler) appendTo(b []byte, re *syntax.Regexp) []byte {
	if len(b) >= maxExample {
		return b
	}

	switch re.Op {
	case syntax.OpLiteral:
		text := string(re.Rune)
		if re.Flags&syntax.FoldCase != 0 {
			text = strings.ToLower(text) // the parser has made it upper case
		}
		b = append(b, text...)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		b = append(b, 'x')
	case syntax.OpCharClass:
		b = utf8.AppendRune(b, memberOf(re.Rune))
	case syntax.OpStar, syntax.OpPlus:
		b = e.appendTo(b, re.Sub[0])
		if e.spansSegments && acceptsSlash(re.Sub[0]) {
			b = e.appendTo(append(b, '/'), re.Sub[0])
		}
	case syntax.OpCapture, syntax.OpAlternate:
		b = e.appendTo(b, re.Sub[0])
	case syntax.OpRepeat:
		for range re.Min {
			b = e.appendTo(b, re.Sub[0])
		}
	case syntax.OpConcat:
		for _, part := range re.Sub {
			b = e.appendTo(b, part)
		}
	}
	return b
}

// memberOf returns a readable character of a class, which lists the first and last character of each range.
func memberOf(class []rune) rune {
	for _, c := range "x1aA" {
		if isMember(c, class) {
			return c
		}
	}
	if len(class) == 0 {
		return 'x'
	}
	return class[0]
}

func isMember(c rune, class []rune) bool {
	for bounds := range slices.Chunk(class, 2) {
		if bounds[0] <= c && c <= bounds[1] {
			return true
		}
	}
	return false
}

// acceptsSlash reports whether re is a wildcard or class that includes the slash.
func acceptsSlash(re *syntax.Regexp) bool {
	if re.Op == syntax.OpCharClass {
		return isMember('/', re.Rune)
	}
	return re.Op == syntax.OpAnyChar || re.Op == syntax.OpAnyCharNotNL
}
