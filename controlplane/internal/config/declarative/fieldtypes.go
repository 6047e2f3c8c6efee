package declarative

import (
	"maps"
	"slices"
	"strconv"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// fieldReader gives the values of a document the meaning that they have in their fields: a plain YAML scalar in a text
// field is its text, and most nulls are the default. It leaves no spelled value behind. It copies what it changes,
// because aliases share values.
type fieldReader struct {
	// isYAML is false for JSON, in which a number is never text.
	isYAML bool
	// keepsNulls is set for a copy of a gateway, in which a null is what that gateway has stored.
	keepsNulls bool
}

var (
	textField      = schema.Field{Type: schema.String}
	referenceField = schema.Field{Type: schema.Foreign}
	textsField     = schema.ArrayOf(textField)

	// metaFields are the top-level keys whose values are read outside the entities.
	metaFields = []schema.Field{
		{Name: "_format_version"},
		{Name: "_transform"},
		textField.Named("_workspace"),
		schema.ArrayOf(schema.RecordOf(referenceField.Named("plugin"), referenceField.Named("partial"))).Named(keyPartialLinks),
		schema.RecordOf(
			textsField.Named("select_tags"),
			schema.MapOf(textField, textsField).Named("default_lookup_tags"),
		).Named("_info"),
	}
)

// readMeta reads metaFields in place.
func (r fieldReader) readMeta(top schema.Object) {
	defaults := schema.Get(top, "_info.defaults")
	for i := range metaFields {
		f := &metaFields[i]
		if out, changed := r.read(f, top[f.Name]); changed {
			top[f.Name] = out
		}
	}

	if defaults != nil {
		top["_info"].(schema.Object)["defaults"] = defaults // they are read with the entities that get them
	}
}

// readEntity reads the fields of an entity in place.
func (r fieldReader) readEntity(s *schema.Schema, fields schema.Object) {
	for name, v := range fields {
		if isOrdinaryText(v) {
			continue
		}

		f := entityField(s, fields, name)
		if v == nil && r.nullIsDefault(f) {
			delete(fields, name)
		} else if out, changed := r.read(f, v); changed {
			fields[name] = out
		}
	}
}

// text returns a value as a text field reads it.
func (r fieldReader) text(v any) any {
	if _, text, isSpelled := cutSpelling(v); isSpelled {
		return text
	}
	if !r.isYAML {
		return v
	}

	switch v := v.(type) {
	case bool:
		return strconv.FormatBool(v)
	case int64:
		return strconv.FormatInt(v, 10)
	}
	return v
}

// read returns a value as its field reads it. f is nil for an unknown field.
func (r fieldReader) read(f *schema.Field, v any) (out any, changed bool) {
	if f == nil {
		f = &untypedField
	}

	switch v := v.(type) {
	case schema.Object:
		return r.readObject(f, v)
	case []any:
		return r.readList(f.Elements, v)
	}

	if isOrdinaryText(v) {
		return v, false
	}
	if f.Type == schema.String || f.Type == schema.Foreign {
		text, isText := r.text(v).(string)
		return text, isText
	}
	out, _, changed = cutSpelling(v)
	return out, changed
}

var untypedField schema.Field

func (r fieldReader) readList(elements *schema.Field, list []any) (_ any, changed bool) {
	for i, v := range list {
		out, differs := r.read(elements, v)
		if !differs {
			continue
		}
		if !changed {
			list = slices.Clone(list)
			changed = true
		}
		list[i] = out
	}
	if !changed {
		return nil, false
	}
	return list, true
}

func (r fieldReader) readObject(f *schema.Field, o schema.Object) (_ any, changed bool) {
	result := o
	for name, v := range o {
		if isOrdinaryText(v) {
			continue
		}

		member := memberField(f, name)
		isOmitted := v == nil && f.Type == schema.Record && r.nullIsDefault(member)
		out, differs := r.read(member, v)
		if !changed && (differs || isOmitted) {
			result = maps.Clone(o)
			changed = true
		}

		if isOmitted {
			delete(result, name)
		} else if differs {
			result[name] = out
		}
	}
	return result, changed
}

// nullIsDefault reports whether a null stands for the default of a field, which may be nil. In an optional text, list
// or record, it means "none" instead.
func (r fieldReader) nullIsDefault(f *schema.Field) bool {
	if f == nil {
		return false
	}

	hasDefault := f.Default != nil && f.Default != schema.Null
	if f.Required {
		return hasDefault || f.Type == schema.Record
	}
	if r.keepsNulls || f.NullIsDefault { // the second kind stores its null, and acts as the default anyway
		return false
	}
	isNumber := f.Type == schema.Integer || f.Type == schema.Number
	return hasDefault && (isNumber || f.Type == schema.Boolean || len(f.OneOf) > 0)
}

// isOrdinaryText reports whether v is a string that is the same in every field.
func isOrdinaryText(v any) bool {
	_, isString := v.(string)
	_, _, isSpelled := cutSpelling(v)
	return isString && !isSpelled
}

// entityField returns a field of an entity, or nil.
func entityField(s *schema.Schema, fields schema.Object, name string) *schema.Field {
	f := memberField(&schema.Field{Fields: s.Fields, Shorthands: s.Shorthands}, name)
	if (f != nil && !f.Abstract) || s.Subschema == nil {
		return f
	}

	subschema, _ := fields[s.SubschemaKey].(string)
	if sub, known := s.Subschema(subschema); known && sub.Field(name) != nil {
		return sub.Field(name)
	}
	return f
}

// memberField returns the field of a member of a record, a map or a reference, or nil.
func memberField(f *schema.Field, name string) *schema.Field {
	if f.Type == schema.Foreign {
		return &textField
	}
	for i := range f.Fields {
		if f.Fields[i].Name == name {
			return &f.Fields[i]
		}
	}
	for i := range f.Shorthands {
		if f.Shorthands[i].Field.Name == name {
			return &f.Shorthands[i].Field
		}
	}
	return f.Values
}
