package render

import (
	"regexp"
	"strings"
)

// luaClasses maps Lua character classes to the contents of a bracket expression.
var luaClasses = map[byte]string{
	'a': `A-Za-z`, 'd': `0-9`, 'l': `a-z`, 's': `\s`, 'u': `A-Z`, 'w': `A-Za-z0-9`, 'x': `0-9A-Fa-f`,
	'c': `\x00-\x1f\x7f`, 'g': `\x21-\x7e`, 'p': `\x21-\x2f\x3a-\x40\x5b-\x60\x7b-\x7e`,
}

func quoteRegex(s string) string { return regexp.QuoteMeta(s) }

// luaPatternToRegex translates a Lua pattern to a JSON Schema regular expression. It returns "" if
// there is no equivalent.
func luaPatternToRegex(pattern string) string {
	t := translator{in: pattern}
	if strings.HasPrefix(t.in, "^") {
		t.out.WriteByte('^')
		t.pos = 1
	}
	for t.pos < len(t.in) {
		if !t.translateItem() {
			return ""
		}
	}
	if _, err := regexp.Compile(t.out.String()); err != nil {
		return ""
	}
	return t.out.String()
}

// translator holds the state of translating one pattern.
type translator struct {
	in  string
	pos int
	out strings.Builder
}

// translateItem translates one character or class with its quantifier.
func (t *translator) translateItem() bool {
	c := t.in[t.pos]
	t.pos++
	switch {
	case c == '(' || c == ')':
		t.out.WriteByte(c)
		return true
	case c == '$' && t.pos == len(t.in):
		t.out.WriteByte('$')
		return true
	case c == '[':
		if !t.translateSet() {
			return false
		}
	case c == '.':
		t.out.WriteString(`[\s\S]`)
	case c == '%':
		if !t.translateClass(false) {
			return false
		}
	default:
		t.out.WriteString(quoteRegex(string(c)))
	}

	if t.pos == len(t.in) {
		return true
	}
	switch t.in[t.pos] {
	case '*', '+', '?':
		t.out.WriteByte(t.in[t.pos])
		t.pos++
	case '-':
		t.out.WriteString("*?")
		t.pos++
	}
	return true
}

// translateClass translates the escape after a percent sign, inside or outside a set.
func (t *translator) translateClass(inSet bool) bool {
	if t.pos == len(t.in) {
		return false
	}

	c := t.in[t.pos]
	t.pos++
	lower := c | 0x20
	set, known := luaClasses[lower]
	switch {
	case known && inSet && c != lower:
		return false // a negated class inside a set has no equivalent
	case known && inSet:
		t.out.WriteString(set)
	case known && c != lower:
		t.out.WriteString("[^" + set + "]")
	case known:
		t.out.WriteString("[" + set + "]")
	case (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9'):
		return false // %b, %f and back references
	default:
		t.out.WriteString(quoteRegex(string(c)))
		if inSet && c == '-' {
			// QuoteMeta does not escape "-", which would form a range.
			s := t.out.String()
			t.out.Reset()
			t.out.WriteString(s[:len(s)-1] + `\-`)
		}
	}
	return true
}

// translateSet translates a set whose opening bracket has been consumed.
func (t *translator) translateSet() bool {
	t.out.WriteByte('[')
	if t.pos < len(t.in) && t.in[t.pos] == '^' {
		t.out.WriteByte('^')
		t.pos++
	}

	for first := true; t.pos < len(t.in); first = false {
		c := t.in[t.pos]
		t.pos++
		switch {
		case c == ']' && !first:
			t.out.WriteByte(']')
			return true
		case c == '%':
			if !t.translateClass(true) {
				return false
			}
		case c == '-' && !first && t.pos < len(t.in) && t.in[t.pos] != ']':
			t.out.WriteByte('-') // a range
		case c == '-':
			t.out.WriteString(`\-`)
		default:
			t.out.WriteString(quoteRegex(string(c)))
		}
	}

	return false
}
