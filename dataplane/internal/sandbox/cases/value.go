package cases

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// value is a part of the cases file. Its methods convert it, and record an error with its path if they cannot.
type value struct {
	v any
	// given tells null from a missing field.
	given  bool
	path   string
	errors *[]string
}

func (v value) fail(format string, args ...any) {
	*v.errors = append(*v.errors, v.path+": "+fmt.Sprintf(format, args...))
}

func (v value) field(name string) value {
	fields, _ := v.v.(map[string]any)
	child, given := fields[name]
	return value{child, given, strings.TrimPrefix(v.path+"."+name, "."), v.errors}
}

// names returns the keys of an object. If known is not empty, it refuses all others.
func (v value) names(known ...string) []string {
	fields, ok := v.v.(map[string]any)
	if !ok && v.v != nil {
		v.fail("expected an object")
	}
	names := slices.Sorted(maps.Keys(fields))
	for _, name := range names {
		if len(known) > 0 && !slices.Contains(known, name) {
			v.field(name).fail("unknown field; expected one of: %s", strings.Join(known, ", "))
		}
	}
	return names
}

func (v value) list() (items []value) {
	list, ok := v.v.([]any)
	if !ok && v.v != nil {
		v.fail("expected a list")
	}
	for i, item := range list {
		items = append(items, value{item, true, fmt.Sprintf("%s[%d]", v.path, i+1), v.errors})
	}
	return items
}

func (v value) text() string {
	switch v.v.(type) {
	case nil:
	case string, json.Number, bool:
		return fmt.Sprint(v.v)
	default:
		v.fail("expected a string")
	}
	return ""
}

// texts accepts a string or a list of them.
func (v value) texts() (out []string) {
	if _, isList := v.v.([]any); !isList && v.v != nil {
		return []string{v.text()}
	}
	for _, item := range v.list() {
		out = append(out, item.text())
	}
	return out
}

// integer returns 0 for a missing field.
func (v value) integer(least, most uint16) uint16 {
	n, err := strconv.ParseUint(fmt.Sprint(v.v), 10, 16)
	valid := err == nil && n >= uint64(least) && n <= uint64(most)
	if v.given && !valid {
		v.fail("expected an integer from %d to %d", least, most)
	}
	return uint16(n)
}

func (v value) isStructured() bool {
	_, isObject := v.v.(map[string]any)
	_, isList := v.v.([]any)
	return isObject || isList
}

// header returns the headers of a message to send.
func (v value) header() http.Header {
	header := http.Header{}
	for _, name := range v.names() {
		field := v.field(name)
		for _, text := range field.texts() {
			if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(text) {
				v.fail("header %q has an invalid name or value", name)
			}
			header.Add(name, text)
		}
		if strings.EqualFold(name, "Content-Length") || strings.EqualFold(name, "Transfer-Encoding") {
			field.fail("cannot be set: it follows from the body")
		}
	}
	return header
}
