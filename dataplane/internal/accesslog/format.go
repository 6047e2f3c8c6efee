package accesslog

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/lua/kit"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Format is what lines of requests look like when an operator says so.
type Format struct {
	Name  string
	parts []part
	// Without are variables in it that have no meaning here, whose place is always empty.
	Without []string
	// escape appends a value, and missing stands for one that there is not.
	escape  func(b []byte, s string) []byte
	missing string
}

// Combined describes the format that nginx has without being told.
const Combined = `combined '$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent "$http_referer" "$http_user_agent"'`

// part is a text, or one of nginx' variables when value or local is set.
type part struct {
	text  string
	value kit.Value
	// local is $time_local, which the log itself can write for less.
	local bool
}

// ParseFormat reads what nginx has behind log_format: a name, escape=default, json or none,
// and texts with variables such as $status or ${status}, which are joined.
func ParseFormat(text string) (*Format, error) {
	f := &Format{escape: appendEscaped, missing: "-"}
	words, err := splitWords(text)
	if err != nil {
		return nil, err
	}
	if len(words) > 0 {
		f.Name, words = words[0], words[1:]
	}
	if len(words) > 0 {
		if kind, ok := strings.CutPrefix(words[0], "escape="); ok {
			words = words[1:]
			switch kind {
			case "default":
			case "json":
				f.escape, f.missing = appendJSON, ""
			case "none":
				f.escape, f.missing = func(b []byte, s string) []byte { return append(b, s...) }, ""
			default:
				return nil, fmt.Errorf("%q is not one of: escape=default, escape=json, escape=none", "escape="+kind)
			}
		}
	}
	if len(words) == 0 {
		return nil, errors.New("expected a name and a format, such as: short '$remote_addr $status'")
	}
	return f, f.parse(strings.Join(words, ""))
}

func (f *Format) parse(text string) error {
	for text != "" {
		literal, rest, found := strings.Cut(text, "$")
		if literal != "" {
			f.parts = append(f.parts, part{text: literal})
		}
		if !found {
			return nil
		}
		name, braced := strings.CutPrefix(rest, "{")
		end := 0
		for end < len(name) && isWord(name[end]) {
			end++
		}
		text = name[end:]
		if braced {
			var closed bool
			if text, closed = strings.CutPrefix(text, "}"); !closed {
				return errors.New(`expected "}" to close "${"`)
			}
		}
		if end == 0 {
			return errors.New(`expected a variable name after "$"`)
		}
		f.add(name[:end])
	}
	return nil
}

func (f *Format) add(variable string) {
	p := part{value: kit.Lookup(variable), local: strings.EqualFold(variable, "time_local")}
	if p.value == nil {
		p.text = f.missing
		if !slices.Contains(f.Without, variable) {
			f.Without = append(f.Without, variable)
		}
	}
	f.parts = append(f.parts, p)
}

func isWord(c byte) bool {
	return c == '_' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

// splitWords takes a directive of nginx apart: words between spaces, or in quotes.
func splitWords(text string) (words []string, err error) {
	for {
		text = strings.TrimLeft(strings.TrimRight(text, "; \t\r\n"), " \t\r\n")
		if text == "" {
			return words, nil
		}
		ends := " \t\r\n"
		if text[0] == '\'' || text[0] == '"' {
			ends, text = text[:1], text[1:]
		}
		var word []byte
		i := 0
		for ; i < len(text) && strings.IndexByte(ends, text[i]) < 0; i++ {
			if text[i] == '\\' && i+1 < len(text) && strings.IndexByte(`'"\`, text[i+1]) >= 0 {
				i++
			}
			word = append(word, text[i])
		}
		if i == len(text) && len(ends) == 1 {
			return nil, errors.New("unterminated quote")
		}
		words, text = append(words, string(word)), text[min(i+1, len(text)):]
	}
}

func (w *formatter) appendFormat(b []byte, f *Format, x *pdk.Exchange) []byte {
	for i := range f.parts {
		if p := &f.parts[i]; p.local {
			b = w.appendTime(b, x.Done)
		} else if p.value == nil {
			b = append(b, p.text...)
		} else if value, ok := p.value(x); ok {
			b = f.escape(b, value)
		} else {
			b = append(b, f.missing...)
		}
	}
	return append(b, '\n')
}

// appendJSON writes s as the inside of a JSON string.
func appendJSON(b []byte, s string) []byte {
	start := len(b)
	b = pdk.AppendQuoted(b, s)
	return append(b[:start], b[start+1:len(b)-1]...)
}
