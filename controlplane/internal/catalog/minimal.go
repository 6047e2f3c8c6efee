package catalog

import (
	"bytes"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// WithoutDefaults returns the declared fields of an entity that differ from their defaults.
func WithoutDefaults(s *schema.Schema, o schema.Object) schema.Object {
	out := schema.Object{}
	copyNonDefaults(out, o, s.Fields)
	if name, ok := o[s.SubschemaKey].(string); ok {
		if sub, found := s.Subschema(name); found {
			copyNonDefaults(out, o, sub.Fields)
		}
	}
	return out
}

func copyNonDefaults(out, o schema.Object, fields []schema.Field) {
	for i := range fields {
		f := &fields[i]
		v, present := o[f.Name]
		delete(out, f.Name) // a subschema overrides the base schema
		if !present || f.Transient || isSameJSON(v, f.Default) {
			continue
		}
		v = withoutDefaultMembers(f, v)
		if record, ok := v.(schema.Object); ok && f.Type == schema.Record && len(record) == 0 {
			continue
		}
		if v != nil || f.Default != schema.Null {
			out[f.Name] = v
		}
	}
}

// withoutDefaultMembers shortens a record, or the records in a list.
func withoutDefaultMembers(f *schema.Field, v any) any {
	if record, ok := v.(schema.Object); ok && len(f.Fields) > 0 {
		members := schema.Object{}
		copyNonDefaults(members, record, f.Fields)
		return members
	}
	list, ok := v.([]any)
	if !ok || f.Elements == nil {
		return v
	}
	out := make([]any, len(list))
	for i, element := range list {
		out[i] = withoutDefaultMembers(f.Elements, element)
	}
	return out
}

func isSameJSON(a, b any) bool {
	if a == nil || b == nil {
		return a == b
	}
	x, errX := schema.EncodeJSON(a)
	y, errY := schema.EncodeJSON(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// minimalInput returns the smallest input that declares a stored entity. transformed means that it does so
// only in a document with _transform: false.
func (c *Catalog) minimalInput(k *kind, stored schema.Object) (in schema.Object, transformed bool) {
	input := c.o.Dialect.Input(k.schema, schema.Declare)
	shown := c.o.Dialect.Output(k.schema).Read(stored)
	in = WithoutDefaults(input, shown)
	if at := stored[schema.ExpiresAt]; at != nil {
		in[schema.ExpiresAt] = at
	}
	// Some defaults depend on other fields. If the input is invalid without them, all are restored.
	result, _ := input.Process(in, schema.DeclareStored, stored)
	restoreDifferences(in, shown, stored, result)
	again, _ := input.Process(in, schema.Declare, stored)
	if !isSameJSON(again, stored) {
		result, _ = input.Process(in, schema.DeclareStored, stored)
		transformed = isSameJSON(result, stored)
	}
	delete(in, "created_at")
	delete(in, "updated_at")
	return in, transformed
}

// restoreDifferences copies from shown to in the fields in which result differs from stored.
func restoreDifferences(in, shown, stored, result schema.Object) {
	for name, v := range shown {
		if isSameJSON(stored[name], result[name]) {
			continue
		}
		record, isRecord := v.(schema.Object)
		if !isRecord {
			in[name] = v
			continue
		}
		members, ok := in[name].(schema.Object)
		if !ok {
			members = schema.Object{}
		}
		want, _ := stored[name].(schema.Object)
		got, _ := result[name].(schema.Object)
		restoreDifferences(members, record, want, got)
		in[name] = members
	}
}
