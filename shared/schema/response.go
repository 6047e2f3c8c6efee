package schema

import (
	"bytes"
	"slices"
	"sync"

	"github.com/sluice-gateway/sluice/shared/internal/jsonstring"
)

// responseTemplate turns the canonical JSON of a stored record into an Admin API response without decoding it.
type responseTemplate struct {
	fields []templateField // sorted by name, like the members of canonical JSON
}

type templateField struct {
	name string
	// key is the JSON-encoded member name, followed by a colon.
	// absent is the JSON to write when the stored object lacks the member; nil omits the member.
	key, absent []byte
	// nullAsAbsent makes a stored null count as a missing member.
	nullAsAbsent bool
	// hidden members are omitted from the response.
	hidden bool
	// record, elements and values are the templates of the records nested in the value.
	record, elements, values *responseTemplate
}

// lazyTemplate builds a record's template on first use. The template is nil if the record's response
// cannot be rendered without decoding the stored JSON.
type lazyTemplate struct {
	once     sync.Once
	template *responseTemplate
}

func (r *record) template() *responseTemplate {
	r.response.once.Do(func() { r.response.template = makeTemplate(r) })
	return r.response.template
}

func makeTemplate(r *record) *responseTemplate {
	for i := range r.shorthands {
		if s := &r.shorthands[i]; s.Translate != nil || s.path != nil {
			return nil // shorthands are computed from other fields, which needs decoding
		}
	}
	t := &responseTemplate{}
	for _, f := range r.fields {
		field, ok := f.template()
		if !ok {
			return nil
		}
		t.fields = append(t.fields, field)
	}
	slices.SortFunc(t.fields, func(a, b templateField) int { return bytes.Compare([]byte(a.name), []byte(b.name)) })
	return t
}

func (f *field) template() (out templateField, ok bool) {
	out = templateField{name: f.Name, key: append(jsonstring.Canonical.AppendQuoted(nil, f.Name), ':'), nullAsAbsent: f.Required || f.Extra, hidden: f.Hidden}
	opaque := f.isOpaque()
	below := func(f *field, to **responseTemplate) bool {
		if opaque || f == nil || f.record == nil {
			return true
		}
		*to = f.record.template()
		return *to != nil
	}
	if !below(f, &out.record) || !below(f.elements, &out.elements) || !below(f.values, &out.values) {
		return out, false
	}

	if f.Transient || f.Extra || f.Hidden {
		return out, true
	}

	var v any
	switch {
	case f.record != nil && f.record.defaults != nil:
		v = f.toResponseValue(f.record.defaults, true)
	case f.hasDefault:
		v = f.toResponseValue(f.def, true)
	}

	var err error
	out.absent, err = AppendJSON(nil, v)
	return out, err == nil
}

// AppendResponse appends the Admin API response for the canonical JSON of a stored object. The result
// equals that of Read followed by EncodeJSON, but the object is not decoded. It returns dst unchanged
// and false if the response has computed fields or the JSON is not canonical.
func (s *Schema) AppendResponse(dst, stored []byte) ([]byte, bool) {
	if s.TTL || (s.Present != nil && bytes.Contains(stored, []byte(s.PresentOn))) {
		return dst, false
	}

	r := s.compileOnce().base
	if s.SubschemaKey != "" {
		var err error
		if r, _, err = s.selectRecord(Peek(stored, s.SubschemaKey), Select, nil); err != nil {
			return dst, false
		}
	}

	t := r.template()
	if t == nil {
		return dst, false
	}

	out, rest, ok := t.append(dst, stored)
	if !ok || len(rest) > 0 {
		return dst, false
	}
	return out, true
}

// CanRenderStored reports whether AppendResponse supports the schema.
func (s *Schema) CanRenderStored() bool {
	return !s.TTL && (s.SubschemaKey != "" || s.compileOnce().base.template() != nil)
}

// append renders the object at the start of in, and returns the remaining input.
func (t *responseTemplate) append(dst, in []byte) (out, rest []byte, ok bool) {
	if len(in) < 2 || in[0] != '{' {
		return dst, nil, false
	}

	in = in[1:]
	dst = append(dst, '{')
	first := len(dst)
	next := 0
	missing := func(f *templateField) {
		if f.absent != nil {
			dst = append(append(appendComma(dst, first), f.key...), f.absent...)
		}
	}

	for last := []byte(nil); in[0] != '}'; {
		name, value, ok := readMember(in)
		if !ok || (last != nil && bytes.Compare(name, last) <= 0) {
			return dst, nil, false
		}
		last = name

		for next < len(t.fields) && t.fields[next].name < string(name) {
			missing(&t.fields[next])
			next++
		}

		if next == len(t.fields) || t.fields[next].name != string(name) {
			in = skipValue(value)
			if in == nil { // unknown member
				return dst, nil, false
			}
		} else {
			f := &t.fields[next]
			next++
			switch {
			case f.hidden:
				in = skipValue(value)
			case f.nullAsAbsent && bytes.HasPrefix(value, []byte("null")):
				missing(f)
				in = value[len("null"):]
			default:
				dst = append(appendComma(dst, first), f.key...)
				dst, in = f.append(dst, value)
			}
			if in == nil {
				return dst, nil, false
			}
		}

		if len(in) > 1 && in[0] == ',' && in[1] == '"' {
			in = in[1:]
		} else if len(in) == 0 || in[0] != '}' {
			return dst, nil, false
		}
	}

	for ; next < len(t.fields); next++ {
		missing(&t.fields[next])
	}
	return append(dst, '}'), in[1:], true
}

// appendComma appends a comma unless the object that starts at offset first is still empty.
func appendComma(dst []byte, first int) []byte {
	if len(dst) > first {
		dst = append(dst, ',')
	}
	return dst
}

// append renders the value at the start of in. rest is nil if the value is malformed.
func (f *templateField) append(dst, in []byte) (out, rest []byte) {
	switch {
	case f.record != nil && in[0] == '{':
		out, rest, ok := f.record.append(dst, in)
		if !ok {
			return dst, nil
		}
		return out, rest
	case f.elements != nil && in[0] == '[', f.values != nil && in[0] == '{':
		return f.appendEach(dst, in)
	}
	rest = skipValue(in)
	if rest == nil {
		return dst, nil
	}
	return append(dst, in[:len(in)-len(rest)]...), rest
}

// appendEach renders each record of a list or map.
func (f *templateField) appendEach(dst, in []byte) (out, rest []byte) {
	closing := byte(']')
	t := f.elements
	if in[0] == '{' {
		closing = '}'
		t = f.values
	}

	dst = append(dst, in[0])
	in = in[1:]
	for len(in) > 0 && in[0] != closing {
		if closing == '}' {
			_, value, ok := readMember(in)
			if !ok {
				return dst, nil
			}
			dst = append(dst, in[:len(in)-len(value)]...)
			in = value
		}

		var ok bool
		dst, in, ok = t.append(dst, in)
		if !ok || len(in) == 0 {
			return dst, nil
		}
		if in[0] == ',' {
			dst = append(dst, ',')
			in = in[1:]
		}
	}

	if len(in) == 0 {
		return dst, nil
	}
	return append(dst, closing), in[1:]
}

// readMember returns a member's name and the input after its colon. It rejects names with escapes,
// which no field has.
func readMember(in []byte) (name, value []byte, ok bool) {
	if len(in) == 0 || in[0] != '"' {
		return nil, nil, false
	}
	end := bytes.IndexByte(in[1:], '"') + 1
	if end < 1 || len(in) < end+3 || in[end+1] != ':' || bytes.IndexByte(in[1:end], '\\') >= 0 {
		return nil, nil, false
	}
	return in[1:end], in[end+2:], true
}

// skipValue returns the input after the first value of canonical JSON, or nil if the value is
// unterminated.
func skipValue(in []byte) []byte {
	depth := 0
	for i := 0; i < len(in); i++ {
		switch in[i] {
		case '"':
			for i++; i < len(in) && in[i] != '"'; i++ {
				if in[i] == '\\' {
					i++
				}
			}
			if i >= len(in) {
				return nil
			}
		case '{', '[':
			depth++
			continue
		case '}', ']':
			depth--
			if depth < 0 {
				return in[i:] // the bracket ends a literal or number
			}
		case ',':
			if depth == 0 {
				return in[i:]
			}
			continue
		default:
			continue // literals and numbers end at the next delimiter
		}

		if depth == 0 {
			return in[i+1:]
		}
	}

	if depth == 0 && len(in) > 0 {
		return in[len(in):]
	}
	return nil
}

// Peek decodes only the named members of a stored object's canonical JSON.
func Peek(stored []byte, names ...string) Object {
	out := Object{}
	if len(stored) < 2 || stored[0] != '{' {
		return out
	}

	for in := stored[1:]; len(in) > 1 && in[0] == '"'; {
		name, value, ok := readMember(in)
		rest := skipValue(value)
		if !ok || rest == nil {
			break
		}

		if slices.Contains(names, string(name)) {
			if v, err := DecodeJSON(value[:len(value)-len(rest)]); err == nil {
				out[string(name)] = v
			}
		}

		in = rest
		if len(in) > 0 && in[0] == ',' {
			in = in[1:]
		}
	}

	return out
}
