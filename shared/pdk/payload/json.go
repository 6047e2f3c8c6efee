package payload

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"
	"unsafe"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// lenientJSON makes jsontext accept what encoding/json accepts.
var lenientJSON = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

func validJSON(text []byte) bool { return jsontext.Value(text).IsValid(lenientJSON...) }

// memoryDecoder is a reusable decoder for a text in memory.
type memoryDecoder struct {
	jsontext.Decoder
	input bytes.Buffer // jsontext reads this type without copying
}

var decoderPool = sync.Pool{New: func() any { return new(memoryDecoder) }}

func (d *memoryDecoder) reset(text []byte) {
	d.input = *bytes.NewBuffer(text)
	d.Reset(&d.input, lenientJSON...)
}

func (d *memoryDecoder) release() {
	d.reset(nil) // do not keep the text alive
	decoderPool.Put(d)
}

// parseJSON reads the members of an object. Unless detach is set, their values point into body, which
// must then not change while p is in use.
func (p *Payload) parseJSON(body []byte, detach bool) error {
	d := decoderPool.Get().(*memoryDecoder)
	defer d.release()
	d.reset(body)
	if err := p.readMembers(&d.Decoder, body, detach); err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return nil
}

func (p *Payload) readMembers(d *jsontext.Decoder, body []byte, detach bool) error {
	text := unsafe.String(unsafe.SliceData(body), len(body))
	open, err := d.ReadToken()
	if err != nil {
		return err
	}
	if open.Kind() != '{' {
		return errors.New("not a JSON object")
	}

	for {
		key, err := d.ReadToken()
		if err != nil {
			return err
		}
		if key.Kind() == '}' {
			break
		}

		it := argument{name: key.String()}
		value, err := d.ReadValue()
		if err != nil {
			return err
		}
		if len(p.items) == MaxArguments {
			return ErrTooManyArguments
		}

		end := int(d.InputOffset())
		it.raw = text[end-len(value) : end]
		it.isString = value.Kind() == '"'
		if detach {
			it.raw = strings.Clone(it.raw)
		}
		it.value = it.raw
		it.quoted = it.isString
		// For duplicate names, the last one wins, as in most JSON parsers.
		p.Del(it.name)
		p.items = append(p.items, it)
	}

	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return errors.New("unexpected data after the JSON object")
	}
	return nil
}

func (p *Payload) appendJSON(b []byte) []byte {
	b = append(slices.Grow(b, len("{}")+p.encodedSize(len(`"":"",`))), '{')
	for i := range p.items {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(pdk.AppendQuoted(b, p.items[i].name), ':')
		b = append(b, p.items[i].jsonValue()...)
	}
	return append(b, '}')
}

// decoded returns the value. JSON strings are unquoted lazily, because most are never read.
func (it *argument) decoded() string {
	if !it.quoted {
		return it.value
	}
	if inner := it.raw[1 : len(it.raw)-1]; !strings.Contains(inner, `\`) && utf8.ValidString(inner) {
		return inner
	}
	text, _ := jsontext.AppendUnquote(nil, it.raw) // fails only for invalid UTF-8, which it replaces
	return string(text)
}

// jsonValue returns the value encoded as JSON.
func (it *argument) jsonValue() string {
	switch {
	case it.raw != "":
		return it.raw
	case it.isString:
		return string(pdk.AppendQuoted(nil, it.value))
	}
	return it.value
}

// appendElement appends more to the JSON array old. If old is not an array, it returns an array of
// both.
func appendElement(old, more string) string {
	if strings.HasPrefix(old, "[") {
		old = strings.TrimSpace(old[1 : len(old)-1])
		if old == "" {
			return "[" + more + "]"
		}
		return "[" + old + "," + more + "]"
	}
	return "[" + old + "," + more + "]"
}
