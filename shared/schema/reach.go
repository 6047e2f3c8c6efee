package schema

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// FieldsOf returns the fields that apply to o. If o selects a subschema, the subschema's fields replace
// the fields of s that have the same name.
func (s *Schema) FieldsOf(o Object) []Field {
	name, _ := o[s.SubschemaKey].(string)
	if s.Subschema == nil {
		return s.Fields
	}
	sub, known := s.Subschema(name)
	if !known {
		return s.Fields
	}
	own := slices.DeleteFunc(slices.Clone(s.Fields), func(f Field) bool { return sub.Field(f.Name) != nil })
	return append(own, sub.Fields...)
}

// Reaches returns the path of the first field in a processed object that gives access to resources
// outside its workspace, and those resources. r is 0 if there is no such field.
//
// A field with a ReachWhen function counts if that function returns true. Any other field with a Reach
// counts if its value is not null, its default, false or an empty container.
func (s *Schema) Reaches(o Object) (path string, r Reach) { return recordReaches(s.FieldsOf(o), o) }

func recordReaches(fields []Field, record Object) (string, Reach) {
	for i := range fields {
		f := &fields[i]
		if below, r := fieldReaches(f, record, record[f.Name]); r != 0 {
			return strings.TrimSuffix(f.Name+"."+below, "."), r
		}
	}
	return "", 0
}

func fieldReaches(f *Field, record Object, v any) (below string, r Reach) {
	switch {
	case f == nil || f.Unsupported:
		return "", 0
	case f.ReachWhen != nil:
		if f.ReachWhen(record) {
			return "", f.Reach
		}
	case f.Reach != 0 && isSetToNonDefault(f, v):
		return "", f.Reach
	}

	members, isObject := v.(Object)
	if isObject && f.Values == nil {
		return recordReaches(f.Fields, members)
	}

	elements, _ := v.([]any)
	for _, e := range slices.AppendSeq(slices.Clip(elements), maps.Values(members)) {
		below, r = fieldReaches(cmp.Or(f.Elements, f.Values), record, e)
		if r != 0 {
			return below, r
		}
	}
	return "", 0
}

// isSetToNonDefault reports whether v is neither blank, false, nor the default of f.
func isSetToNonDefault(f *Field, v any) bool {
	if isBlank(v) || v == false {
		return false
	}
	return f.Default == nil || f.Default == Null || !equal(normalizeValue(f.Default), v)
}
