package aimcpproxy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// A parameter is written so that oas-validation reads the same value back, and a value that its style cannot
// express is refused. As in RFC 6570, members that are null or empty are left out.

var (
	errInexpressible = errors.New("has a null, empty or nested item that its style cannot express")
	errTooLong       = errors.New("is too long for a URL and headers")
)

var delimiters = map[string]string{"spaceDelimited": " ", "pipeDelimited": "|"}

// addPairs adds a value as query arguments or cookies.
func (p *parameter) addPairs(pairs url.Values, value any) error {
	members, isObject := value.(object)
	isDelimitedObject := isObject && delimiters[p.style] != ""
	switch {
	case isObject && p.style == "deepObject":
		w := deepWriter{pairs: pairs, parameter: p.name, bytesLeft: maxRequestHead}
		return w.add(p.name, value)
	case !p.explode, isDelimitedObject:
		text, err := p.join(value)
		pairs.Add(p.name, text)
		return err
	case !isObject:
		return addRepeated(pairs, p.name, value)
	}

	for name, member := range members {
		if as[object](p.schema["properties"])[name] == nil {
			return errors.New("has a member that its schema does not declare")
		}
		if err := addRepeated(pairs, name, member); err != nil {
			return err
		}
	}
	return nil
}

// addRepeated is like addExploded, but refuses the items that would be read back as strings.
func addRepeated(pairs url.Values, name string, value any) error {
	if slices.ContainsFunc(as[[]any](value), isNullOrArray) {
		return errInexpressible
	}
	addExploded(pairs, name, value)
	return nil
}

// addExploded adds a value, or each item of an array. An object becomes JSON.
func addExploded(values url.Values, name string, value any) {
	switch v := value.(type) {
	case nil:
	case []any:
		for _, element := range v {
			values.Add(name, plainText(element))
		}
	default:
		values.Add(name, plainText(v))
	}
}

// deepWriter writes a deepObject in the notation of qs and PHP: a[b][c]=1 for objects, a[]=1 for arrays of
// scalars, and a[0][b]=1 for other arrays. A direct member's scalars only repeat its name, which most backends read.
type deepWriter struct {
	pairs     url.Values
	parameter string
	// bytesLeft bounds the names, each of which repeats those of its parents.
	bytesLeft int
}

func (w *deepWriter) add(name string, value any) error {
	if len(name) > w.bytesLeft {
		return errTooLong
	}

	switch v := value.(type) {
	case nil:
	case object:
		for key, member := range v {
			if key == "" || strings.ContainsAny(key, "[]") {
				return errors.New("has a member whose name is empty or has a bracket")
			}
			if isUndefined(member) {
				continue
			}
			if err := w.add(name+"["+key+"]", member); err != nil {
				return err
			}
		}
	case []any:
		return w.addItems(name, v)
	default:
		w.pairs.Add(name, plainText(v))
		w.bytesLeft -= len(name)
	}
	return nil
}

func (w *deepWriter) addItems(name string, items []any) error {
	isNested := slices.ContainsFunc(items, func(item any) bool { return as[object](item) != nil || as[[]any](item) != nil })
	isDirectMember := strings.Count(name[len(w.parameter):], "[") == 1
	for i, item := range items {
		if isUndefined(item) {
			return errInexpressible
		}

		itemName := name + "[]"
		switch {
		case isNested:
			itemName = name + "[" + strconv.Itoa(i) + "]"
		case isDirectMember:
			itemName = name
		}
		if err := w.add(itemName, item); err != nil {
			return err
		}
	}
	return nil
}

// isUndefined reports whether a value is null, an empty array, or an object with only such members.
func isUndefined(value any) bool {
	switch v := value.(type) {
	case []any:
		return len(v) == 0
	case object:
		for _, member := range v {
			if !isUndefined(member) {
				return false
			}
		}
		return true
	}
	return value == nil
}

// join serializes a value as one string.
func (p *parameter) join(value any) (string, error) {
	var parts []string
	switch v := value.(type) {
	case []any:
		if slices.ContainsFunc(v, isNullOrArray) || (len(v) == 1 && v[0] == "") {
			return "", errInexpressible
		}
		for _, element := range v {
			parts = append(parts, plainText(element))
		}
	case object:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			switch {
			case isUndefined(v[name]):
			case isNullOrArray(v[name]):
				return "", errInexpressible
			case !p.explode:
				parts = append(parts, name, plainText(v[name]))
			case strings.Contains(name, "="):
				return "", errors.New(`has a member with "=" in its name`)
			default:
				parts = append(parts, name+"="+plainText(v[name]))
			}
		}
	default:
		return plainText(v), nil
	}

	delimiter := cmp.Or(delimiters[p.style], ",")
	for _, part := range parts {
		if strings.Contains(part, delimiter) {
			return "", fmt.Errorf("has an item with %q, which separates its items", delimiter)
		}
		if p.in == "header" && isPadded(part) {
			return "", errors.New("has an item that starts or ends with white space")
		}
	}
	return strings.Join(parts, delimiter), nil
}

func isNullOrArray(value any) bool {
	_, isArray := value.([]any)
	return value == nil || isArray
}

// isPadded reports whether text starts or ends with white space, which the readers of headers remove.
func isPadded(text string) bool { return text != strings.TrimSpace(text) }

func plainText(value any) string {
	if text, ok := value.(string); ok {
		return text
	}
	text := jsonText(value)
	whole, fraction, _ := strings.Cut(text, ".")
	if strings.Trim(fraction, "0") == "" { // 10.0 is an integer to JSON Schema, but not to an API
		return whole
	}
	return text
}

func jsonText(decoded any) string {
	text, _ := pdk.EncodeJSON(decoded)
	return string(text)
}
