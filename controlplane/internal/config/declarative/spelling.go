package declarative

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// A plain YAML scalar such as 1.10 or no is a number or a boolean in one field, and text in another. Only the schema
// can tell, so this file keeps a scalar's spelling from the parser to the flattener.
//
// An integer or a boolean that is spelled as in JSON needs nothing. Any other such scalar is a *spelled* value: a
// string of spellingMark, its JSON, a space and its text. As a string, it survives the JSON of a spooledList.

// spellingMark is a noncharacter, which Unicode reserves for internal use.
const spellingMark = "\ufdd0"

// keySpellings is the member of dumpMark in which a command sends the spellings of YAML files beside their JSON.
const keySpellings = "spellings"

// withSpelling returns a number or a boolean in a form that keeps its text.
func withSpelling(value any, text string) any {
	var buffer [32]byte
	canonical, _ := schema.AppendJSON(buffer[:0], value) // the value is finite
	if _, isFloat := value.(float64); !isFloat && string(canonical) == text {
		return value
	}
	return spellingMark + string(canonical) + " " + text
}

// cutSpelling returns the parts of a spelled value. It returns any other value unchanged.
func cutSpelling(v any) (value any, text string, isSpelled bool) {
	marked, _ := v.(string)
	rest, isMarked := strings.CutPrefix(marked, spellingMark)
	if !isMarked {
		return v, "", false
	}

	canonical, text, hasText := strings.Cut(rest, " ")
	value, err := schema.DecodeLimited([]byte(canonical), 1)
	if err != nil || !hasText {
		return v, "", false
	}
	return value, text, true
}

// splitSpellings returns v with plain numbers and booleans, and a sparse copy of it that has only their texts. The copy
// has objects in place of lists, and is nil if nothing is spelled. v is not changed.
func splitSpellings(v any) (plain, spellings any) {
	var found schema.Object
	switch v := v.(type) {
	case schema.Object:
		out := v
		for name, member := range v {
			value, below := splitSpellings(member)
			if below == nil {
				continue
			}
			if found == nil {
				found = schema.Object{}
				out = maps.Clone(v)
			}
			out[name] = value
			found[name] = below
		}
		if found != nil {
			return out, found
		}
	case []any:
		out := v
		for i, element := range v {
			value, below := splitSpellings(element)
			if below == nil {
				continue
			}
			if found == nil {
				found = schema.Object{}
				out = slices.Clone(v)
			}
			out[i] = value
			found[strconv.Itoa(i)] = below
		}
		if found != nil {
			return out, found
		}
	}

	if value, text, isSpelled := cutSpelling(v); isSpelled {
		return value, text
	}
	return v, nil
}

// withoutSpellings returns v with plain numbers and booleans.
func withoutSpellings(v any) any {
	plain, _ := splitSpellings(v)
	return plain
}

// joinSpellings undoes splitSpellings, and changes v to do so.
func joinSpellings(v, spellings any) any {
	below, _ := spellings.(schema.Object)
	switch v := v.(type) {
	case *spooledList:
		v.spellings = below
	case schema.Object:
		for name := range below {
			if member, present := v[name]; present {
				v[name] = joinSpellings(member, below[name])
			}
		}
	case []any:
		for index := range below {
			if i, err := strconv.Atoi(index); err == nil && i >= 0 && i < len(v) {
				v[i] = joinSpellings(v[i], below[index])
			}
		}
	case bool, int64, float64:
		if text, isText := spellings.(string); isText {
			return withSpelling(v, text)
		}
	}
	return v
}

// sendSpellings returns a document of YAML files as one for JSON. The spellings go where decK and earlier releases
// ignore them. They are there even if there are none, because they show that the files were YAML.
func sendSpellings(top schema.Object) schema.Object {
	plain, spellings := splitSpellings(top)
	if spellings == nil {
		spellings = schema.Object{}
	}

	out := maps.Clone(plain.(schema.Object))
	configs, _ := out["_plugin_configs"].(schema.Object)
	out["_plugin_configs"] = mergeObjects(schema.Object{dumpMark: schema.Object{keySpellings: spellings}}, configs)
	return out
}

// receiveSpellings undoes sendSpellings.
func (s *documentSource) receiveSpellings(top schema.Object) {
	mark, _ := schema.Get(top, "_plugin_configs."+dumpMark).(schema.Object)
	spellings, wasYAML := mark[keySpellings]
	if !wasYAML || s.isYAML { // the values of a YAML document may be shared, and have their own spellings
		return
	}

	delete(mark, keySpellings)
	joinSpellings(top, spellings)
	s.isYAML = true
}
