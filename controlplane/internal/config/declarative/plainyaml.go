package declarative

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file is a fast path for the YAML subset that most documents, including exports, use: block
// collections, plain words, numbers and single-line quoted strings. The YAML library is about fifty
// times slower on such input and needs much more memory. Anything else, including invalid input, falls
// back to the library. For input that both accept, the results are identical.

// plainLine is a line without its indentation. Text after a leading "- " is re-read as a line of its
// own.
type plainLine struct {
	indent int
	text   string
}

type plainReader struct {
	lines []plainLine
	at    int
	depth int
}

// plainYAML parses text. ok is false if the library must parse it instead.
func plainYAML(text []byte) (v any, ok bool) {
	r := &plainReader{}
	rest := string(text)
	for first := true; rest != ""; first = false {
		var line string
		line, rest, _ = strings.Cut(rest, "\n")
		trimmed := strings.TrimLeft(line, " ")
		for i := range len(line) {
			if line[i] < ' ' || line[i] >= 0x7f {
				return nil, false
			}
		}
		isDocumentStart := first && line == "---"
		if isDocumentStart || trimmed == "" || trimmed[0] == '#' {
			continue
		}
		r.lines = append(r.lines, plainLine{len(line) - len(trimmed), strings.TrimRight(trimmed, " ")})
	}

	if len(r.lines) == 0 {
		return nil, false
	}

	v, ok = r.readBlock(0)
	return v, ok && r.at == len(r.lines)
}

func isDash(text string) bool { return text == "-" || strings.HasPrefix(text, "- ") }

// readBlock parses the collection that starts on the next line, which must be indented by at least
// minIndent.
func (r *plainReader) readBlock(minIndent int) (any, bool) {
	r.depth++
	if r.depth > maxDepth/2 || r.at == len(r.lines) || r.lines[r.at].indent < minIndent {
		return nil, false
	}
	defer func() { r.depth-- }()
	line := r.lines[r.at]
	if isDash(line.text) {
		return r.readSequence(line.indent)
	}
	if _, _, ok := plainKey(line.text); ok {
		return r.readMapping(line.indent)
	}
	return nil, false
}

func (r *plainReader) readSequence(indent int) (any, bool) {
	out := []any{}
	for r.at < len(r.lines) && r.lines[r.at].indent == indent && isDash(r.lines[r.at].text) {
		rest := strings.TrimLeft(r.lines[r.at].text[1:], " ")
		_, _, mapping := plainKey(rest)
		var v any
		var ok bool
		switch {
		case rest == "":
			r.at++
			v, ok = r.nestedValue(indent+1, false)
		case isDash(rest) || mapping:
			r.lines[r.at] = plainLine{indent + len(r.lines[r.at].text) - len(rest), rest}
			v, ok = r.readBlock(indent + 1)
		default:
			r.at++
			v, ok = plainScalar(rest)
		}

		if !ok {
			return nil, false
		}
		out = append(out, v)
	}

	return out, r.canEnd(indent)
}

func (r *plainReader) readMapping(indent int) (any, bool) {
	out := schema.Object{}
	for r.at < len(r.lines) && r.lines[r.at].indent == indent && !isDash(r.lines[r.at].text) {
		key, rest, ok := plainKey(r.lines[r.at].text)
		if !ok {
			return nil, false
		}
		if _, duplicate := out[key]; duplicate {
			return nil, false
		}

		r.at++
		if rest == "" {
			out[key], ok = r.nestedValue(indent+1, true)
		} else {
			out[key], ok = plainScalar(rest)
		}
		if !ok {
			return nil, false
		}
	}

	return out, r.canEnd(indent)
}

// canEnd reports whether a block at the given indentation may end before the next line.
func (r *plainReader) canEnd(indent int) bool {
	if r.at == len(r.lines) || r.lines[r.at].indent < indent {
		return true
	}
	return r.lines[r.at].indent == indent && isDash(r.lines[r.at-1].text) != isDash(r.lines[r.at].text)
}

// nestedValue parses the value on the lines after a key or dash, or returns null if there is none. A
// sequence under a key may have the key's indentation.
func (r *plainReader) nestedValue(minIndent int, key bool) (any, bool) {
	if r.at == len(r.lines) {
		return nil, true
	}
	line := r.lines[r.at]
	switch {
	case line.indent >= minIndent:
		return r.readBlock(minIndent)
	case key && line.indent == minIndent-1 && isDash(line.text):
		return r.readSequence(line.indent)
	}
	return nil, true
}

var (
	plainValue    = regexp.MustCompile(`^[A-Za-z_/](?:[A-Za-z0-9_./=+~^$%@()*-]|:[A-Za-z0-9_./*-])*(?: [A-Za-z0-9_./=+~^$%@()-]+)*$`)
	plainFloat    = regexp.MustCompile(`^-?(?:0|[1-9][0-9]{0,9})\.[0-9]{1,9}$`)
	plainIPOrUUID = regexp.MustCompile(`^(?:[0-9]{1,3}(?:\.[0-9]{1,3}){3}(?::[0-9]+)?|[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12})$`)
)

// isWord reports whether text is a word that needs no quotes, which is the common case.
func isWord(text string) bool {
	for i := range len(text) {
		switch c := text[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c == '_':
		case i > 0 && ((c >= '0' && c <= '9') || c == '.' || c == '/' || c == '-'):
		default:
			return false
		}
	}
	return text != ""
}

// isInt reports whether text is a canonical integer of up to 18 digits.
func isInt(text string) bool {
	digits := strings.TrimPrefix(text, "-")
	if digits == "" || len(digits) > 18 {
		return false
	}
	if digits[0] == '0' && text != "0" { // a leading zero, or "-0"
		return false
	}
	for i := range len(digits) {
		if digits[i] < '0' || digits[i] > '9' {
			return false
		}
	}
	return true
}

// plainKey splits a line into its key and the rest.
func plainKey(text string) (key, rest string, ok bool) {
	if text == "" {
		return "", "", false
	}

	if text[0] == '"' {
		end := quotedEnd(text)
		if end < 0 || end >= len(text) || text[end] != ':' {
			return "", "", false
		}
		if key, ok = unquote(text[:end]); !ok {
			return "", "", false
		}
		rest = text[end+1:]
	} else {
		key, rest, ok = strings.Cut(text, ":")
		if !ok || !isWord(key) {
			return "", "", false
		}
	}

	if rest != "" && rest[0] != ' ' {
		return "", "", false
	}
	return key, strings.TrimLeft(rest, " "), true
}

// plainScalar parses a single-line scalar.
func plainScalar(text string) (any, bool) {
	switch text {
	case "true":
		return true, true
	case "false":
		return false, true
	case "null":
		return nil, true
	case "{}":
		return schema.Object{}, true
	case "[]":
		return []any{}, true
	}

	switch c := text[0]; {
	case c == '"':
		if quotedEnd(text) != len(text) {
			return nil, false
		}
		return stringResult(unquote(text))
	case c == '\'':
		inner := text[1:]
		if !strings.HasSuffix(inner, "'") || strings.Contains(strings.ReplaceAll(inner[:len(inner)-1], "''", ""), "'") {
			return nil, false
		}
		return strings.ReplaceAll(inner[:len(inner)-1], "''", "'"), true
	case (c >= '0' && c <= '9') || c == '-':
		switch {
		case isInt(text):
			n, err := strconv.ParseInt(text, 10, 64)
			return n, err == nil
		case plainFloat.MatchString(text):
			n, err := strconv.ParseFloat(text, 64)
			return n, err == nil
		case plainIPOrUUID.MatchString(text):
			return text, true
		}
		return nil, false
	case (isWord(text) || plainValue.MatchString(text)) && !reservedWords[strings.ToLower(text)]:
		return text, true
	}
	return nil, false
}

func stringResult(text string, ok bool) (any, bool) { return text, ok }

// quotedEnd returns the index after the closing quote, or -1 if there is none.
func quotedEnd(text string) int {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return -1
}

// unquote decodes a double-quoted string that uses only escapes common to JSON and YAML.
func unquote(text string) (string, bool) {
	text = text[1 : len(text)-1]
	if strings.IndexByte(text, '\\') < 0 {
		return text, true
	}

	var b strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' {
			b.WriteByte(text[i])
			continue
		}

		i++
		if i == len(text) {
			return "", false
		}
		switch text[i] {
		case '"', '\\':
			b.WriteByte(text[i])
		case 'n':
			b.WriteByte('\n')
		case 't':
			b.WriteByte('\t')
		case 'u':
			if i+4 >= len(text) {
				return "", false
			}
			n, err := strconv.ParseUint(text[i+1:i+5], 16, 16)
			isSurrogate := n >= 0xd800 && n < 0xe000
			if err != nil || isSurrogate {
				return "", false
			}
			b.WriteRune(rune(n))
			i += 4
		default:
			return "", false
		}
	}
	return b.String(), true
}
