package firewall

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/shared/protocols/seclang"
)

// The Core Rule Set finds full-width spellings with t:utf8toUnicode,t:urlDecodeUni. The first escapes each character outside
// ASCII, and the second turns an escape into its ASCII lookalike, so ＇ becomes a quote. Of a character that has none, it
// keeps the low byte, so the Thai letter ว (U+0E27) becomes a quote too. The defaults escape only the lookalikes.

// lookalikesStep is the name of escapeLookalikes as a transformation.
const lookalikesStep = "escapeLookalikes"

const zeroWidthSpace = '\u200b'

// adaptUnicodeSteps returns the actions of a rule with lookalikesStep if it looks for SQL or XSS, where one quote or < can decide.
// The rules for paths keep the low byte, as some Java servers do. They need several exact characters in a row.
func adaptUnicodeSteps(d seclang.Directive) string {
	if !hasAction(d, "tag", "attack-sqli", "attack-xss") {
		return d.Args[2]
	}
	return strings.Replace(d.Args[2], "t:utf8toUnicode", "t:"+lookalikesStep, 1)
}

// escapeLookalikes is t:utf8toUnicode for lookalikes of ASCII and for invalid UTF-8, such as an overlong quote. It leaves the
// other characters as they are, except that any space is a plain one.
func escapeLookalikes(text string) (result string, changed bool, err error) {
	original := text
	if strings.Contains(text, `\u`) || strings.Contains(text, "%u") {
		text = unicodeEscape.ReplaceAllStringFunc(text, unescapeLetter)
	}
	if isASCII(text) {
		return original, false, nil
	}

	escape := must(corazaTransformation("utf8toUnicode"))
	hasLookalike := lookalikes()
	var b strings.Builder
	done := 0
	for at, r := range text {
		if r < utf8.RuneSelf || r == utf8.RuneError || hasLookalike[r] {
			continue
		}

		escaped, _, _ := escape(text[done:at]) // it cannot fail
		b.WriteString(escaped)
		done = at + utf8.RuneLen(r)
		if unicode.IsSpace(r) || r == zeroWidthSpace {
			r = ' '
		}
		b.WriteRune(r)
	}

	escaped, _, _ := escape(text[done:])
	b.WriteString(escaped)
	return b.String(), b.String() != original, nil
}

var unicodeEscape = regexp.MustCompile(`[\\%]u[0-9A-Fa-f]{4}`)

// unescapeLetter decodes an escape such as \u0e27, of which a later step would keep the low byte.
func unescapeLetter(escape string) string {
	code, _ := strconv.ParseUint(escape[2:], 16, 16) // it has four digits
	r := rune(code)
	if r < utf8.RuneSelf || lookalikes()[r] {
		return escape
	}
	return string(r)
}

// lookalikes returns the characters for which t:urlDecodeUni has something better than the low byte. Coraza does not export its table.
var lookalikes = sync.OnceValue(func() map[rune]bool {
	decode := must(corazaTransformation("urlDecodeUni"))
	found := map[rune]bool{}
	for r := rune(utf8.RuneSelf); r <= 0xffff; r++ {
		decoded, _, _ := decode(fmt.Sprintf("%%u%04x", r)) // it cannot fail
		if decoded[0] != byte(r) {
			found[r] = true
		}
	}
	return found
})

// Rule 941310 reads the bytes BC and BE as < and >, and needs a closing tag. In UTF-8 they end letters such as м and о, so
// "км/ч" before an о is one. With the defaults, the name of the tag begins with a Latin letter, and ends at the first >.
const (
	// coreClosingTag is how the operator begins.
	coreClosingTag  = `@rx \x{bc}[\s\x0b]*/`
	latinClosingTag = `@rx \x{bc}[\s\x0b]*/[\s\x0b]*[A-Za-z][^>\x{be}]*[>\x{be}]|<[\s\x0b]*/[\s\x0b]*[A-Za-z][^>\x{be}]*\x{be}`
)
