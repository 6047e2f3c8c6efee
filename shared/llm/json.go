package llm

import (
	"maps"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Object is a decoded JSON object.
type Object = schema.Object

// at follows keys and indexes into a decoded value; nil when something is missing.
func at(v any, path ...any) any {
	for _, step := range path {
		switch step := step.(type) {
		case string:
			v = object(v)[step]
		case int:
			l := list(v)
			if step < 0 || step >= len(l) {
				return nil
			}
			v = l[step]
		}
	}
	return v
}

func object(v any) Object { o, _ := v.(Object); return o }

func list(v any) []any { l, _ := v.([]any); return l }

func text(v any) string { s, _ := v.(string); return s }

// number is a count, 0 for what is none.
func number(v any) int64 {
	switch n := v.(type) {
	case int64:
		return n
	case float64:
		return int64(n)
	}
	return 0
}

// listed returns a list, or a list of the one object that stands in its place.
func listed(v any) []any {
	if o := object(v); o != nil {
		return []any{o}
	}
	return list(v)
}

// put sets members that have a value.
func put(o Object, pairs ...any) Object {
	for i := 0; i < len(pairs); i += 2 {
		if v := pairs[i+1]; v != nil {
			o[pairs[i].(string)] = v
		}
	}
	return o
}

// encoded returns the JSON of a value that was decoded, or made here.
func encoded(v any) string {
	b, err := schema.EncodeJSON(v)
	if err != nil {
		return "null" // a number that is none, which JSON does not have
	}
	return string(b)
}

// decoded reads JSON in a text; nil when there is none.
func decoded(s any) any {
	v, err := schema.DecodeLimited([]byte(text(s)), maxValues)
	if err != nil {
		return nil
	}
	return v
}

// first returns the first value that is not nil.
func first(values ...any) any {
	for _, v := range values {
		if v != nil {
			return v
		}
	}
	return nil
}

// cloned returns a shallow copy of an object, or an empty object for any other value.
func cloned(v any) Object {
	out := Object{}
	maps.Copy(out, object(v))
	return out
}
