package vocabulary

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Walker finds the terms in an entity.
type Walker struct {
	// Enter reports whether a field's term, or any term that starts with it, is of interest.
	Enter func(term string) bool
	// Visit receives each term. isSet is false in a field that is empty or has its default.
	Visit func(term string, isSet bool)
}

// Walk visits the subschema, fields and values of an entity, but not its kind.
func (w Walker) Walk(s *schema.Schema, o schema.Object) {
	w.record(s.Name, storedFields(s), o, true)
	name := schema.GetString(o, s.SubschemaKey)
	if name == "" || s.Subschema == nil {
		return
	}

	sub, found := s.Subschema(name)
	if found {
		name = sub.Name // the config of a clone has the terms of its original
	}
	w.Visit(s.Name+":"+name, true)
	if found {
		w.record(s.Name+":"+name, sub.Fields, o, true)
	}
}

// storedFields returns a schema's fields, and the one that holds its TTL.
func storedFields(s *schema.Schema) []schema.Field {
	if !s.TTL {
		return s.Fields
	}
	return append(slices.Clip(s.Fields), schema.Field{Name: schema.ExpiresAt, Extra: true})
}

func (w Walker) record(term string, fields []schema.Field, o schema.Object, parentIsSet bool) {
	for i := range fields {
		f := &fields[i]
		path := term + "." + f.Name
		value, present := o[f.Name]
		if !present || !w.Enter(path) {
			continue
		}
		set := parentIsSet && isSet(f, value)
		w.Visit(path, set)
		if readsClaims(path, f, value) {
			w.Visit(path+withClaims, true)
		}
		w.value(path, f, value, set)
	}
}

func (w Walker) value(term string, f *schema.Field, value any, set bool) {
	if f == nil {
		return
	}
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			w.value(term, f.Elements, element, set)
		}
	case schema.Object:
		w.record(term, f.Fields, value, set)
		for _, member := range value {
			w.value(term, f.Values, member, set)
		}
	default:
		w.Visit(fmt.Sprint(term, "=", value), set)
	}
}

// isSet reports whether a value asks for something other than the field's default.
func isSet(f *schema.Field, value any) bool {
	if value == nil {
		return false
	}
	if o, isObject := value.(schema.Object); isObject && len(f.Fields) > 0 {
		// The presence of an optional record can be a setting, such as a redirect with default values.
		optional := !f.Required && f.Default == nil && !f.Extra
		return optional || slices.ContainsFunc(f.Fields, func(member schema.Field) bool { return isSet(&member, o[member.Name]) })
	}
	given, _ := schema.EncodeJSON(value)        // it was decoded from JSON
	standard, _ := schema.EncodeJSON(f.Default) // schema.Null does not encode
	if cmp.Or(string(standard), "null") == "null" {
		return string(given) != "[]" && string(given) != "{}"
	}
	return !bytes.Equal(given, standard)
}
