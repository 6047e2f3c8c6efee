package luaplugin

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/schema/notation"
)

// transformation is an entry of a schema's "transformations", such as one that hashes a password.
type transformation struct {
	// paths name the arguments of onWrite: the entry's input, then its needs.
	paths   []string
	onWrite notation.Function
}

// readWithTransformations is like notation.Read, but also accepts "transformations" and "classification".
func readWithTransformations(name string, o schema.Object) (*schema.Schema, error) {
	if err := dropClassifications(o); err != nil {
		return nil, err
	}

	entries, _ := o["transformations"].([]any)
	o = maps.Clone(o)
	delete(o, "transformations")
	s, err := notation.Read(name, o)
	if err != nil || len(entries) == 0 {
		return s, err
	}

	list := make([]transformation, len(entries))
	for i, entry := range entries {
		attributes, _ := entry.(schema.Object)
		if attributes["on_read"] != nil {
			return nil, fmt.Errorf("transformations: on_read is %s", schema.MsgUnsupported)
		}
		list[i].onWrite, _ = attributes["on_write"].(notation.Function)
		if list[i].onWrite == nil {
			return nil, errors.New("transformations: expected a function on_write")
		}

		input, _ := attributes["input"].([]any)
		needs, _ := attributes["needs"].([]any)
		for _, path := range slices.Concat(input, needs) {
			list[i].paths = append(list[i].paths, fmt.Sprint(path))
		}
	}

	s.Slow = schema.Always
	s.TransformFor = func(o schema.Object, op schema.Op, stored schema.Object) error {
		for i := 0; i < len(list) && op != schema.DeclareStored; i++ {
			if err := list[i].apply(o, stored); err != nil {
				return err
			}
		}
		return nil
	}
	return s, nil
}

// apply runs the transformation unless one of its arguments is unset or none has changed. One without
// arguments gets the whole entity.
func (t transformation) apply(o, stored schema.Object) error {
	var values arguments
	var unchanged []string
	for _, path := range t.paths {
		v := schema.Get(o, path)
		if v == nil {
			return nil
		}
		values = append(values, v)
		if reflect.DeepEqual(v, schema.Get(stored, path)) {
			unchanged = append(unchanged, path)
		}
	}

	if len(values) == 0 {
		values = arguments{o}
	} else if len(unchanged) == len(values) {
		return nil
	}

	result, err := t.onWrite(values)
	if err != nil {
		return fmt.Errorf("transformation failed: %w", err)
	}

	fields, _ := result.(schema.Object)
	for _, path := range unchanged {
		if v := schema.Get(fields, path); v != nil && !reflect.DeepEqual(v, schema.Get(o, path)) { // a stored hash would be hashed again
			return fmt.Errorf("all or none of these fields must be set: '%s'", strings.Join(t.paths, "', '"))
		}
	}
	mergeFields(o, fields)
	return nil
}

// mergeFields copies fields into o. It does not modify the records in o, which may be shared.
func mergeFields(o, fields schema.Object) {
	for name, v := range fields {
		record, isRecord := o[name].(schema.Object)
		if changes, ok := v.(schema.Object); ok && isRecord {
			record = maps.Clone(record)
			mergeFields(record, changes)
			v = record
		}
		o[name] = v
	}
}
