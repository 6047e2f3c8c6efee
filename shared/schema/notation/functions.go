package notation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Typedef is the key of the attribute that holds a predefined schema.Field, such as one of Kong's
// typedefs. The field's other attributes override it.
const Typedef = "__typedef"

// Function represents a Lua function in a schema: a validator, which returns an error for an invalid
// value, or a shorthand, which returns the fields that a value expands to.
type Function func(value any) (any, error)

func (r *schemaParser) parseFunction(path string, v any) Function {
	fn, ok := v.(Function)
	if !ok {
		r.fail(path, "this attribute is unknown, or is a function, which JSON cannot express")
	}
	return fn
}

func (fn Function) check(value any) error {
	_, err := fn(value)
	return err
}

func (r *schemaParser) parseCustomCheck(path string, o schema.Object) schema.EntityCheck {
	fn, ok := parseValidator(o["fn"])
	if !ok {
		r.fail(path, "this rule is unknown, or is a function, which JSON cannot express")
		return schema.EntityCheck{}
	}
	return schema.EntityCheck{
		Fields:         r.parseStringList(path+".field_sources", o["field_sources"]),
		Func:           func(o schema.Object) error { return fn(o) },
		RunWithMissing: o["run_with_missing_fields"] == true,
		RunWithInvalid: o["run_with_invalid_fields"] == true,
	}
}

func (r *schemaParser) parseExclusiveSets(path string, o schema.Object) schema.EntityCheck {
	first := r.parseStringList(path+".set1", o["set1"])
	second := r.parseStringList(path+".set2", o["set2"])
	return schema.EntityCheck{Fields: slices.Concat(first, second), RunWithMissing: true, Func: func(o schema.Object) error {
		set := func(names []string) string {
			return strings.Join(slices.DeleteFunc(slices.Clone(names), func(name string) bool {
				v := schema.Get(o, name)
				if list, isList := v.([]any); isList {
					return len(list) == 0
				}
				return v == nil || v == ""
			}), "', '")
		}
		if a, b := set(first), set(second); a != "" && b != "" {
			return fmt.Errorf("these sets are mutually exclusive: ('%s'), ('%s')", a, b)
		}
		return nil
	}}
}

func (r *schemaParser) parseShorthands(path string, v any) (out []schema.Shorthand) {
	for _, e := range r.parseList(path, v) {
		entry, _ := e.(schema.Object)
		for name, definition := range entry {
			o, _ := definition.(schema.Object)
			o = maps.Clone(o)
			at := path + "." + name
			fn := r.parseFunction(at+".func", o["func"])
			back := o["translate_backwards"]
			delete(o, "func")
			delete(o, "translate_backwards")

			s := schema.Shorthand{Field: r.parseField(at, o).Named(name), Expand: func(value any) (schema.Object, error) {
				result, err := fn(value)
				fields, _ := result.(schema.Object)
				return fields, err
			}}

			if deprecation, ok := o["deprecation"].(schema.Object); ok && back == nil {
				back = replacementPath(deprecation)
			}
			if back != nil {
				source := strings.Join(r.parseStringList(at+".translate_backwards", back), ".")
				s.Translate = func(record schema.Object) any { return schema.Get(record, source) }
			}
			out = append(out, s)
		}
	}

	return out
}

// replacementPath returns the path of the one field that holds a deprecated field's value unchanged, or
// nil if there is none.
func replacementPath(deprecation schema.Object) any {
	if list, _ := deprecation["replaced_with"].([]any); len(list) == 1 {
		if replacement, _ := list[0].(schema.Object); replacement["reverse_mapping_function"] == nil {
			return replacement["path"]
		}
	}
	return nil
}

// restoreEmptyLists converts the empty objects in a default value to empty lists wherever the field is
// a list. Lua writes both as {}.
func restoreEmptyLists(f *schema.Field, v any) any {
	if f == nil {
		return v
	}
	switch v := v.(type) {
	case []any:
		for i := range v {
			v[i] = restoreEmptyLists(f.Elements, v[i])
		}
	case schema.Object:
		if len(v) == 0 && f.Elements != nil {
			return []any{}
		}
		for name := range v {
			v[name] = restoreEmptyLists(memberField(f, name), v[name])
		}
	}
	return v
}

// adaptEntityChecks applies adaptCheck to the custom checks of a record.
func adaptEntityChecks(fields []schema.Field, checks []schema.EntityCheck) {
	record := &schema.Field{Type: schema.Record, Fields: fields}
	for i, c := range checks {
		if c.Func != nil {
			checks[i].Func = func(o schema.Object) error {
				return adaptCheck(record, o, func(v any) error {
					withNulls, _ := v.(schema.Object)
					return c.Func(withNulls)
				})
			}
		}
	}
}

func recordWithNulls(fields []schema.Field, o schema.Object) schema.Object {
	out := schema.Object{}
	maps.Copy(out, o)
	for i := range fields {
		out[fields[i].Name] = withNulls(&fields[i], o[fields[i].Name])
	}
	return out
}

func withNulls(f *schema.Field, v any) any {
	if o, ok := v.(schema.Object); ok {
		return recordWithNulls(f.Fields, o)
	}
	list, ok := v.([]any)
	if !ok || f.Elements == nil {
		return v
	}
	out := make([]any, len(list))
	for i, element := range list {
		out[i] = withNulls(f.Elements, element)
	}
	return out
}
