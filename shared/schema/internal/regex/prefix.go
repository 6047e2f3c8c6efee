package regex

import (
	"regexp/syntax"
	"strings"
	"unicode"
)

// LiteralPrefix returns the literal text that every match of an anchored pattern starts with. It
// returns "" for a pattern that does not start with "^".
func LiteralPrefix(pattern string) string {
	if !strings.HasPrefix(pattern, "^") {
		return ""
	}

	re, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return literalPrefixWithoutParsing(pattern[1:])
	}

	re = re.Simplify()
	if re.Op != syntax.OpConcat || re.Sub[0].Op != syntax.OpBeginText {
		return ""
	}

	var b strings.Builder
	for _, sub := range re.Sub[1:] {
		if !appendLiteral(&b, sub) {
			break
		}
	}
	return b.String()
}

// appendLiteral appends the literal prefix of re, and reports whether re is entirely literal.
func appendLiteral(b *strings.Builder, re *syntax.Regexp) (whole bool) {
	switch re.Op {
	case syntax.OpLiteral:
		if re.Flags&syntax.FoldCase != 0 {
			return false
		}
		for _, r := range re.Rune {
			b.WriteRune(r)
		}
		return true
	case syntax.OpEmptyMatch:
		return true
	case syntax.OpCapture:
		return appendLiteral(b, re.Sub[0])
	case syntax.OpConcat:
		for _, sub := range re.Sub {
			if !appendLiteral(b, sub) {
				return false
			}
		}
		return true
	case syntax.OpPlus:
		appendLiteral(b, re.Sub[0])
	}

	return false
}

// literalPrefixWithoutParsing returns the literal prefix of a pattern that regexp/syntax cannot parse. It returns "" if
// the pattern has an alternation, which may be at the top level.
func literalPrefixWithoutParsing(pattern string) string {
	if strings.Contains(pattern, "|") {
		return ""
	}
	end := strings.IndexFunc(pattern, func(r rune) bool {
		alphanumeric := r <= unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r))
		return !alphanumeric && r != '/' && r != '-' && r != '_' && r != '%' && r != '~'
	})
	switch {
	case end < 0:
		return pattern
	case end > 0 && strings.IndexByte("*?{", pattern[end]) >= 0:
		end-- // the last character is optional
	}
	return pattern[:end]
}
