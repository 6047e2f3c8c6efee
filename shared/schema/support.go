package schema

import (
	"fmt"
	"maps"
	"slices"
)

// checkSupported returns why a value is refused as not implemented, or nil.
func (f *field) checkSupported(v any) any {
	if f.Unsupported {
		return f.nonDefaultParts(v)
	}
	if f.UnsupportedValues == nil || f.isDefault(v) {
		return nil
	}
	values, ok := asList(v)
	if !ok {
		values = []any{v}
	}
	for _, e := range values {
		if contains(f.UnsupportedValues, e) {
			return fmt.Sprintf("'%s' is %s", luaString(e), MsgUnsupported)
		}
	}
	return nil
}

// withDefaults returns a copy of a record's input with the declared defaults of its missing fields.
func (r *record) withDefaults(in Object) Object {
	o := maps.Clone(in)
	for _, f := range r.fields {
		if o[f.Name] == nil && f.Default != nil && f.Default != Null {
			o[f.Name] = normalizeValue(f.Default)
		}
	}
	return o
}

// nonDefaultParts returns MsgUnsupported for each part of a value that differs from the field's
// default, or nil.
func (f *field) nonDefaultParts(v any) any {
	if v == nil || f.isDefault(v) {
		return nil
	}
	if isBlank(v) && (f.Extra || !isNonEmpty(f.Default)) {
		return nil
	}
	members, ok := v.(Object)
	if !ok || f.record == nil || len(f.record.fields) == 0 {
		return MsgUnsupported
	}
	errs := Object{}
	for _, member := range f.record.fields {
		if message := member.nonDefaultParts(members[member.Name]); message != nil {
			errs[member.Name] = message
		}
	}
	if len(errs) == 0 {
		return nil
	}
	return errs
}

// isBlank reports whether a value configures nothing: null, an empty list, or an object of
// blank members.
func isBlank(v any) bool {
	switch v := v.(type) {
	case []any:
		return len(v) == 0
	case Object:
		for _, member := range v {
			if !isBlank(member) {
				return false
			}
		}
		return true
	}
	return v == nil
}

// isDefault reports whether v equals the declared default. Element order is ignored for a set, and for
// an array that is unsupported or has unsupported values, because Kong's exports and its documentation
// order them differently.
func (f *field) isDefault(v any) bool {
	if f.Default == nil || f.Default == Null {
		return false
	}
	def := normalizeValue(f.Default)
	want, isList := def.([]any)
	if !isList {
		return equal(def, v)
	}
	got, ok := asList(v)
	if !ok || len(got) != len(want) {
		return false
	}
	if f.Type == Array && !f.Unsupported && f.UnsupportedValues == nil {
		return equal(want, got)
	}
	got = withoutNullMembers(got)
	return !slices.ContainsFunc(withoutNullMembers(want), func(e any) bool { return !contains(got, e) })
}

// withoutNullMembers returns a copy of a list whose records lack their null members.
func withoutNullMembers(list []any) []any {
	out := slices.Clone(list)
	for i, e := range out {
		if record, ok := e.(Object); ok {
			record = maps.Clone(record)
			maps.DeleteFunc(record, func(_ string, v any) bool { return v == nil })
			out[i] = record
		}
	}
	return out
}

// isUnused reports whether a valid value of an Extra field is equivalent to no value.
func (f *field) isUnused(v any) bool {
	if v == nil || f.Unsupported || f.isDefault(v) {
		return true
	}
	members, ok := v.(Object)
	if !ok || f.record == nil || f.record.defaults == nil {
		return false
	}
	return !slices.ContainsFunc(f.record.fields, func(m *field) bool { return !m.isUnused(members[m.Name]) })
}

// CompleteConfig returns a plugin's config JSON with the defaults of its Extra and NullIsDefault fields
// filled in. These defaults are not stored.
func (s *Schema) CompleteConfig(config []byte) ([]byte, error) {
	f := s.compileOnce().base.index["config"]
	if f == nil || !f.hasExtraDefaults() {
		return config, nil
	}
	o, err := DecodeObject(config)
	if err != nil {
		return nil, err
	}
	f.fillExtraDefaults(o)
	return EncodeJSON(o)
}

// extraDefault returns the default that CompleteConfig adds for a field, or nil.
func (f *field) extraDefault() any {
	switch {
	case f.Unsupported, !f.Extra && !f.NullIsDefault:
		return nil
	case f.record != nil && f.record.defaults != nil:
		return f.record.defaults
	}
	return f.def
}

func (f *field) hasExtraDefaults() bool {
	if f == nil {
		return false
	}
	if f.extraDefault() != nil || f.elements.hasExtraDefaults() || f.values.hasExtraDefaults() {
		return true
	}
	return f.record != nil && slices.ContainsFunc(f.record.fields, (*field).hasExtraDefaults)
}

func (f *field) fillExtraDefaults(v any) {
	if f == nil {
		return
	}

	switch v := v.(type) {
	case []any:
		for _, e := range v {
			f.elements.fillExtraDefaults(e)
		}
	case Object:
		if f.record == nil {
			for _, e := range v {
				f.values.fillExtraDefaults(e)
			}
			return
		}
		for _, member := range f.record.fields {
			if def := member.extraDefault(); def != nil && v[member.Name] == nil {
				v[member.Name] = cloneValue(def)
			}
			member.fillExtraDefaults(v[member.Name])
		}
	}
}
