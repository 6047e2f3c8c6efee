package openapi

import (
	"cmp"
	"encoding"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// TypeOf describes what encoding/json writes for a T. Pointers, slices and maps may be null.
func TypeOf[T any]() Schema { return describeType(reflect.TypeFor[T](), nil) }

// Like describes values that have the same shape as sample. It takes the members of a map[string]any and the
// items of a list from the sample, and all else from the types. A list in the sample is never null.
//
// A nil in the sample stands for a string or null. Use Extend to correct that, and to add the members that the sample lacks.
func Like(sample any) Schema {
	switch v := sample.(type) {
	case nil:
		return Nullable(String)
	case map[string]any:
		if len(v) == 0 {
			return AnyObject
		}
		members := Members{}
		for name, member := range v {
			members[name] = Like(member)
		}
		return Object(members)
	case []any:
		if len(v) == 0 {
			return Array(Any)
		}
		return Array(Like(v[0]))
	}

	return describeNonNil(reflect.TypeOf(sample), nil)
}

// describeType describes t, which is inside the structs outer.
func describeType(t reflect.Type, outer []reflect.Type) Schema {
	s := describeNonNil(t, outer)
	if kind := t.Kind(); kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map {
		return Nullable(s)
	}
	return s
}

func describeNonNil(t reflect.Type, outer []reflect.Type) Schema {
	switch methods := reflect.PointerTo(t); {
	case methods.Implements(reflect.TypeFor[json.Marshaler]()):
		return Any
	case methods.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return String
	}

	switch kind := t.Kind(); {
	case kind == reflect.String, kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return String
	case kind == reflect.Bool:
		return Boolean
	case kind == reflect.Float32, kind == reflect.Float64:
		return Number
	case kind >= reflect.Int && kind <= reflect.Uintptr:
		return Integer
	case countOf(outer, t) == maxRecursion:
		return Any // the type contains itself
	case kind == reflect.Pointer:
		return describeType(t.Elem(), append(outer, t))
	case kind == reflect.Slice, kind == reflect.Array:
		return Array(describeType(t.Elem(), append(outer, t)))
	case kind == reflect.Map:
		return Map(describeType(t.Elem(), append(outer, t)))
	case kind == reflect.Struct:
		return Object(structMembers(t, append(outer, t)))
	}
	return Any
}

// structMembers returns the members of a struct, including those of the structs that it embeds.
func structMembers(t reflect.Type, outer []reflect.Type) Members {
	promoted := Members{}
	own := Members{}
	for f := range t.Fields() {
		tag := f.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		embedded := f.Type
		if embedded.Kind() == reflect.Pointer {
			embedded = embedded.Elem()
		}

		switch {
		case tag == "-":
		case f.Anonymous && name == "" && embedded.Kind() == reflect.Struct:
			if !slices.Contains(outer, embedded) {
				maps.Copy(promoted, structMembers(embedded, append(outer, embedded)))
			}
		case f.IsExported():
			name = cmp.Or(name, f.Name)
			key, s := describeField(name, f.Type, strings.Split(options, ","), outer)
			own[key] = s
		}
	}

	for key := range own {
		name := strings.TrimSuffix(key, "?")
		delete(promoted, name)
		delete(promoted, name+"?")
	}
	maps.Copy(own, promoted)
	return own
}

// describeField returns the entry of Members for a field whose tag has the given options.
func describeField(name string, t reflect.Type, options []string, outer []reflect.Type) (key string, s Schema) {
	omitted := slices.Contains(options, "omitzero") || (slices.Contains(options, "omitempty") && t.Kind() != reflect.Struct)
	key = name
	s = describeType(t, outer)
	if omitted {
		key = name + "?"
		s = describeNonNil(t, outer)
	}

	if slices.Contains(options, "string") {
		s = Nullable(String)
	}
	return key, s
}

// maxRecursion is how many levels of a type that contains itself are described.
const maxRecursion = 2

func countOf(types []reflect.Type, t reflect.Type) (n int) {
	for _, other := range types {
		if other == t {
			n++
		}
	}
	return n
}
