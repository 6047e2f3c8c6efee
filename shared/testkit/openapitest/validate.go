package openapitest

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// keywords are those of JSON Schema that validate obeys or may ignore. It refuses any other, apart from extensions.
var keywords = []string{
	"type", "enum", "const", "anyOf", "oneOf", "discriminator", "items", "properties", "required", "additionalProperties",
	"description", "deprecated",
}

// validate checks the value v, which is at the given place in a body, against the schema s.
func (d *Document) validate(s object, v any, at string) error {
	s = d.resolve(s)
	if s == nil {
		return fmt.Errorf("%s: the schema is missing", at)
	}
	for keyword := range s {
		if !slices.Contains(keywords, keyword) && !strings.HasPrefix(keyword, "x-") {
			return fmt.Errorf("%s: package openapitest does not know the keyword %q", at, keyword)
		}
	}

	if err := validateScalar(s, v, at); err != nil {
		return err
	}
	if err := d.validateAlternatives(s, v, at); err != nil {
		return err
	}

	switch v := v.(type) {
	case object:
		return d.validateMembers(s, v, at)
	case []any:
		return d.validateItems(s, v, at)
	}
	return nil
}

func validateScalar(s object, v any, at string) error {
	types, isList := s["type"].([]any)
	if !isList && s["type"] != nil {
		types = []any{s["type"]}
	}
	if types != nil && !slices.ContainsFunc(types, func(name any) bool { return hasType(v, name) }) {
		return fmt.Errorf("%s: got %.200s, want type %v", at, fmt.Sprint(v), s["type"])
	}

	values, _ := s["enum"].([]any)
	if s["const"] != nil {
		values = []any{s["const"]}
	}
	if values != nil && !slices.ContainsFunc(values, func(allowed any) bool { return fmt.Sprint(allowed) == fmt.Sprint(v) }) {
		return fmt.Errorf("%s: got %.200s, want one of %v", at, fmt.Sprint(v), values)
	}
	return nil
}

func hasType(v, name any) bool {
	switch v := v.(type) {
	case string:
		return name == "string"
	case bool:
		return name == "boolean"
	case float64:
		return name == "number" || (name == "integer" && v == math.Trunc(v))
	case []any:
		return name == "array"
	case object:
		return name == "object"
	}
	return name == "null"
}

func (d *Document) validateAlternatives(s object, v any, at string) error {
	if s["oneOf"] != nil {
		return d.validateVariant(member(s, "discriminator"), v, at)
	}

	alternatives, _ := s["anyOf"].([]any)
	var failures []error
	for _, alternative := range alternatives {
		err := d.validate(alternative.(object), v, at)
		if err == nil {
			return nil
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// validateVariant checks a value against the one schema that a discriminator selects.
func (d *Document) validateVariant(discriminator object, v any, at string) error {
	key, _ := discriminator["propertyName"].(string)
	o, _ := v.(object)
	name, found := o[key].(string)
	if !found {
		return fmt.Errorf("%s: the discriminator %q is missing", at, key)
	}

	target := member(discriminator, "mapping")[name]
	if target == nil {
		return nil // a custom plugin, or one that is stored but not enabled
	}
	return d.validate(object{"$ref": target}, v, at+"("+name+")")
}

func (d *Document) validateMembers(s, v object, at string) error {
	var failures []error
	required, _ := s["required"].([]any)
	for _, name := range required {
		if _, found := v[name.(string)]; !found {
			failures = append(failures, fmt.Errorf("%s.%s is missing", at, name))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(v)) {
		property := member(member(s, "properties"), name)
		if property == nil {
			property = member(s, "additionalProperties")
		}

		switch {
		case property != nil:
			failures = append(failures, d.validate(property, v[name], at+"."+name))
		case s["additionalProperties"] == false:
			failures = append(failures, fmt.Errorf("%s.%s is not described", at, name))
		}
	}
	return errors.Join(failures...)
}

func (d *Document) validateItems(s object, v []any, at string) error {
	items := member(s, "items")
	if items == nil {
		return nil
	}

	for i, item := range v {
		if err := d.validate(items, item, fmt.Sprintf("%s[%d]", at, i)); err != nil {
			return err
		}
	}
	return nil
}
