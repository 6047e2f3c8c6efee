// Package payload parses and edits the arguments of a request or response body: a URL-encoded form, a
// JSON object or multipart form data. It preserves the order and the bytes of the arguments that are
// not changed. Parse needs the complete body; Editor can also edit JSON as a stream.
package payload

import (
	"errors"
	"fmt"
	"mime"
	"slices"
	"strings"
)

// Kind is the format of a body.
type Kind uint8

// Body formats. None stands for any format without arguments.
const (
	None Kind = iota
	Form
	JSON
	Multipart
)

// ErrMalformed is wrapped by every error for a body that does not match its content type.
var ErrMalformed = errors.New("malformed body")

// ErrTooManyArguments is wrapped, beside ErrMalformed, by the error for a body with more than MaxArguments.
var ErrTooManyArguments = fmt.Errorf("more than %d arguments", MaxArguments)

// MaxArguments is the maximum number of arguments in a body.
const MaxArguments = 1000

// Payload is a parsed body. It is not safe for concurrent use.
type Payload struct {
	kind     Kind
	boundary string
	items    []argument
	// epilogue follows the last part of a multipart body.
	epilogue string
}

// argument is one form field, JSON member or multipart part. raw is its original encoding, or "" if it
// was changed or added.
type argument struct {
	name     string
	value    string // the decoded value; for JSON, the content of a string or the encoding of any other value
	isString bool   // for JSON: value is a string
	raw      string
	// quoted is set while value is still a quoted JSON string.
	quoted bool
}

// KindOf returns the kind of body that a Content-Type declares.
func KindOf(contentType string) Kind {
	media, _, _ := strings.Cut(contentType, ";")
	media = strings.ToLower(strings.TrimSpace(media))
	switch media {
	case "application/x-www-form-urlencoded":
		return Form
	case "multipart/form-data":
		return Multipart
	case "application/json":
		return JSON
	}
	return None
}

// Parse parses a body. It returns an error for a body without arguments, such as a JSON array, and for
// a content type of kind None.
func Parse(contentType string, body []byte) (*Payload, error) {
	p := &Payload{kind: KindOf(contentType)}
	switch p.kind {
	case Form:
		return p, p.parseForm(string(body))
	case JSON:
		return p, p.parseJSON(body, true)
	case Multipart:
		_, parameters, err := mime.ParseMediaType(contentType)
		if err != nil || parameters["boundary"] == "" {
			return nil, errors.Join(ErrMalformed, errors.New("multipart body without boundary"))
		}
		p.boundary = parameters["boundary"]
		return p, p.parseMultipart(string(body))
	}
	return nil, errors.New("content type has no arguments")
}

// Kind returns the kind of the body.
func (p *Payload) Kind() Kind { return p.kind }

// Len returns the number of arguments.
func (p *Payload) Len() int { return len(p.items) }

// Get returns the value of the first argument with the given name. For JSON, value is the content of a
// string, with text set, or the JSON encoding of any other value.
func (p *Payload) Get(name string) (value string, text, ok bool) {
	for i := range p.items {
		if p.items[i].name == name {
			return p.items[i].decoded(), p.items[i].isString, true
		}
	}
	return "", false, false
}

// All yields the arguments in order, with values as Get returns them.
func (p *Payload) All(yield func(name, value string) bool) {
	for i := range p.items {
		if !yield(p.items[i].name, p.items[i].decoded()) {
			return
		}
	}
}

// Count returns the number of arguments with the given name.
func (p *Payload) Count(name string) int {
	n := 0
	for i := range p.items {
		if p.items[i].name == name {
			n++
		}
	}
	return n
}

// Has reports whether there is an argument with the given name.
func (p *Payload) Has(name string) bool { return p.Count(name) > 0 }

// Del removes all arguments with the given name and reports whether there were any.
func (p *Payload) Del(name string) bool {
	before := len(p.items)
	p.items = slices.DeleteFunc(p.items, func(it argument) bool { return it.name == name })
	return len(p.items) < before
}

// Set sets the first argument with the given name to a string, keeping its position, and removes the
// others. If there is none, it appends one.
func (p *Payload) Set(name, value string) { p.set(argument{name: name, value: value, isString: true}) }

// SetJSON is like Set, but value is already encoded as JSON. In other kinds of body, value is used as
// plain text.
func (p *Payload) SetJSON(name, value string) { p.set(argument{name: name, value: value}) }

func (p *Payload) set(it argument) {
	for i := range p.items {
		if p.items[i].name != it.name {
			continue
		}
		p.items[i] = it
		kept := p.items[:i+1]
		for _, later := range p.items[i+1:] {
			if later.name != it.name {
				kept = append(kept, later)
			}
		}
		p.items = kept
		return
	}
	p.items = append(p.items, it)
}

// Add appends an argument. In a JSON body it follows Kong and makes the member an array that ends in
// value: an existing array is extended, an existing string becomes the first element, and any other
// value is replaced.
func (p *Payload) Add(name, value string) { p.add(argument{name: name, value: value, isString: true}) }

// AddJSON is like Add, but value is already encoded as JSON.
func (p *Payload) AddJSON(name, value string) { p.add(argument{name: name, value: value}) }

func (p *Payload) add(it argument) {
	if p.kind != JSON {
		p.items = append(p.items, it)
		return
	}
	for i := range p.items {
		old := &p.items[i]
		if old.name != it.name {
			continue
		}
		before := old.jsonValue()
		if !old.isString && !strings.HasPrefix(before, "[") {
			before = "[]"
		}
		*old = argument{name: it.name, value: appendElement(before, it.jsonValue())}
		return
	}
	p.items = append(p.items, argument{name: it.name, value: appendElement("[]", it.jsonValue())})
}

// Rename renames all arguments called from, replacing any that are called to. It reports whether there
// were any to rename.
func (p *Payload) Rename(from, to string) bool {
	if !p.Has(from) {
		return false
	}
	if from == to {
		return true
	}
	p.Del(to)
	for i := range p.items {
		if it := &p.items[i]; it.name == from {
			it.raw = renamePart(p.kind, it.raw, it.name, to)
			it.name = to
		}
	}
	return true
}

// Encode returns the edited body. The original Content-Type remains valid for it.
func (p *Payload) Encode() []byte {
	switch p.kind {
	case Form:
		return p.encodeForm()
	case Multipart:
		return p.encodeMultipart()
	}
	return p.appendJSON(nil)
}

// encodedSize estimates the length of all arguments, each with overhead bytes of syntax.
func (p *Payload) encodedSize(overhead int) (size int) {
	for i := range p.items {
		size += overhead + len(p.items[i].name) + max(len(p.items[i].raw), len(p.items[i].value))
	}
	return size
}
