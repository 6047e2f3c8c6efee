package declarative

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// yamlWriter writes JSON-compatible values as block YAML with sorted keys. Strings are unquoted where
// that is unambiguous, and quoted as in JSON otherwise. The output is deterministic. The YAML library
// takes 40 times as long (3 s for 20,000 entities) and needs the whole document in memory.
type yamlWriter struct {
	b []byte
	// hasBlocks writes texts of several lines, such as code, as literal block scalars.
	hasBlocks bool
}

// plainText matches the strings that are written without quotes.
var plainText = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_./-]{0,200}$`)

// reservedWords are the words that some version of YAML reads as null or a boolean.
var reservedWords = map[string]bool{"null": true, "true": true, "false": true, "yes": true, "no": true, "on": true, "off": true, "y": true, "n": true}

// writeBytes is how much of a document is buffered before it is written.
const writeBytes = 32 << 10

// maxImplicitKey is the length up to which YAML allows the form "key: value", with the key's quotes.
const maxImplicitKey = 1024

// writeEntity writes an element of a top-level list, and flushes to dst if the buffer is full.
func (w *yamlWriter) writeEntity(dst io.Writer, v any) error {
	w.writeIndent(2)
	if err := w.writeElement(v, 2); err != nil || len(w.b) < writeBytes {
		return err
	}
	return w.flush(dst)
}

func (w *yamlWriter) flush(dst io.Writer) error {
	_, err := dst.Write(w.b)
	w.b = w.b[:0]
	return err
}

func (w *yamlWriter) writeIndent(n int) {
	for range n {
		w.b = append(w.b, ' ')
	}
}

// writeMapping writes the fields of an object. The first continues the current line.
func (w *yamlWriter) writeMapping(o schema.Object, indent int) error {
	for i, name := range sortedKeys(o) {
		if i > 0 {
			w.writeIndent(indent)
		}
		w.writeKey(name, indent)
		if err := w.writeValue(o[name], indent+2); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// writeKey writes a key and its colon. A long key takes YAML's explicit form: "? key", and the colon on the next line.
func (w *yamlWriter) writeKey(name string, indent int) {
	start := len(w.b)
	w.writeString(name)
	if len(w.b)-start > maxImplicitKey {
		w.b = slices.Insert(w.b, start, '?', ' ')
		w.b = append(w.b, '\n')
		w.writeIndent(indent)
	}
	w.b = append(w.b, ':')
}

// writeValue writes the value after a colon, and ends the line.
func (w *yamlWriter) writeValue(v any, indent int) error {
	switch v := v.(type) {
	case string:
		if w.hasBlocks && fitsBlock(v) {
			w.writeBlock(v, indent)
			return nil
		}
	case schema.Object:
		if len(v) > 0 {
			w.b = append(w.b, '\n')
			w.writeIndent(indent)
			return w.writeMapping(v, indent)
		}
	case []any:
		if len(v) > 0 {
			w.b = append(w.b, '\n')
			for _, e := range v {
				w.writeIndent(indent)
				if err := w.writeElement(e, indent); err != nil {
					return err
				}
			}
			return nil
		}
	}

	w.b = append(w.b, ' ')
	return w.writeScalar(v)
}

// writeElement writes an element of a list.
func (w *yamlWriter) writeElement(v any, indent int) error {
	w.b = append(w.b, '-')
	if o, ok := v.(schema.Object); ok && len(o) > 0 {
		w.b = append(w.b, ' ')
		return w.writeMapping(o, indent+2)
	}
	return w.writeValue(v, indent+2)
}

func (w *yamlWriter) writeScalar(v any) (err error) {
	if text, ok := v.(string); ok {
		w.writeString(text)
	} else if w.b, err = schema.AppendJSON(w.b, v); err != nil {
		return err
	}
	w.b = append(w.b, '\n')
	return nil
}

func (w *yamlWriter) writeString(s string) {
	if plainText.MatchString(s) && !reservedWords[strings.ToLower(s)] {
		w.b = append(w.b, s...)
		return
	}

	w.b = append(w.b, '"')
	for i, r := range s {
		switch {
		case r == '"' || r == '\\':
			w.b = append(w.b, '\\', byte(r))
		case r == '\n':
			w.b = append(w.b, '\\', 'n')
		case isUnprintable(r), r == '$' && strings.HasPrefix(s[i:], templateStart):
			w.b = fmt.Appendf(w.b, `\u%04x`, r)
		default:
			w.b = utf8.AppendRune(w.b, r)
		}
	}

	w.b = append(w.b, '"')
}

// isUnprintable reports whether YAML forbids a character, or may read it as white space or a line break.
func isUnprintable(r rune) bool {
	isControl := r < ' ' || (r >= 0x7f && r < 0xa0)
	return isControl || r == 0x2028 || r == 0x2029 || r == 0xfeff || r == 0xfffe || r == 0xffff
}

// fitsBlock reports whether a text has a line break, and can be written as a block, which has no escapes.
func fitsBlock(s string) bool {
	needsEscape := func(r rune) bool { return isUnprintable(r) && r != '\n' && r != '\t' }
	if strings.ContainsFunc(s, needsEscape) || strings.Contains(s, templateStart) {
		return false
	}
	return strings.Contains(s, "\n") && strings.TrimSpace(s) != ""
}

// writeBlock writes a text that fitsBlock after a colon or dash, two columns deeper than that entry.
func (w *yamlWriter) writeBlock(s string, indent int) {
	w.b = append(w.b, " |"...)
	if strings.TrimLeft(s, " \t\n") != s {
		w.b = append(w.b, '2') // otherwise the first line sets the indentation
	}

	s, endsLine := strings.CutSuffix(s, "\n")
	if !endsLine {
		w.b = append(w.b, '-')
	} else if strings.HasSuffix(s, "\n") {
		w.b = append(w.b, '+') // keeps the empty lines at the end
	}
	w.b = append(w.b, '\n')

	for line := range strings.SplitSeq(s, "\n") {
		if line != "" {
			w.writeIndent(indent)
		}
		w.b = append(w.b, line...)
		w.b = append(w.b, '\n')
	}
}
