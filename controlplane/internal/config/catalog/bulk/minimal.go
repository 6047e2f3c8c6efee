package bulk

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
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
	if isIdentical(a, b) {
		return true
	}
	x, errX := schema.EncodeJSON(a)
	y, errY := schema.EncodeJSON(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// isIdentical compares decoded JSON without encoding it. It is false for other types.
func isIdentical(a, b any) bool {
	switch a := a.(type) {
	case nil, string, bool, int64:
		return a == b
	case []any:
		list, ok := b.([]any)
		return ok && slices.EqualFunc(a, list, isIdentical)
	case schema.Object:
		o, ok := b.(schema.Object)
		return ok && maps.EqualFunc(a, o, isIdentical)
	}
	return false
}

// minimalInput returns the smallest input that declares a stored entity under every kong_version.
// transformed means that it does so only in a document with _transform: false.
func minimalInput(k *model.Kind, stored schema.Object) (in schema.Object, transformed bool) {
	shown := k.Schema.Read(stored)
	in = WithoutDefaults(k.Schema, shown)
	if at := stored[schema.ExpiresAt]; at != nil {
		in[schema.ExpiresAt] = at
	}

	// Some defaults depend on other fields. If the input is invalid without them, all are restored.
	result, _ := k.Schema.Process(in, schema.DeclareStored, stored)
	restoreDifferences(in, shown, stored, result)
	for path, value := range dialect.NonDefault(k.Schema, stored) {
		setPath(in, path, value)
	}

	if k.Name == model.Plugins {
		for _, path := range k.DeclaredPlugin(stored).Traits.AlwaysDumped {
			if value := schema.Get(shown, path); value != nil {
				setPath(in, path, value)
			}
		}
	}

	again, _ := k.Schema.Process(in, schema.Declare, stored)
	if !isSameJSON(again, stored) && !differsOnlyByDialect(k, again, stored) {
		result, _ = k.Schema.Process(in, schema.DeclareStored, stored)
		transformed = isSameJSON(result, stored) || differsOnlyByDialect(k, result, stored)
	}

	delete(in, "created_at")
	delete(in, "updated_at")
	return in, transformed
}

// differsOnlyByDialect reports whether an entity that depends on kong_version has the same meaning as the stored one.
func differsOnlyByDialect(k *model.Kind, o, stored schema.Object) bool {
	if o == nil || stored == nil {
		return false
	}
	values := dialect.Effective(k.Schema, o)
	if len(values) == 0 || !maps.EqualFunc(values, dialect.Effective(k.Schema, stored), isSameJSON) {
		return false
	}
	rest := func(o schema.Object) schema.Object {
		o = maps.Clone(o)
		delete(o, "updated_at")
		for path := range values {
			setPath(o, path, nil)
		}
		return o
	}
	return isSameJSON(rest(o), rest(stored))
}

// setPath sets the value at a dotted path. It copies the records on the way, which may be shared.
func setPath(o schema.Object, path string, value any) {
	name, rest, nested := strings.Cut(path, ".")
	if nested {
		record := schema.Object{}
		old, _ := o[name].(schema.Object)
		maps.Copy(record, old)
		setPath(record, rest, value)
		value = record
	}
	o[name] = value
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
