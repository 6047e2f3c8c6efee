package declarative

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file describes the values of fields as JSON Schema.

// Patterns of the strings that an editor sees where Sluice reads another type, or a value that it does not check yet.
const (
	templatePattern  = `\$\{\{`
	referencePattern = `^\{vault://`
	// Sluice reads YAML 1.1, which has more ways to write booleans and numbers than 1.2.
	booleanPattern = `^(yes|Yes|YES|no|No|NO|on|On|ON|off|Off|OFF)$`
	numberPattern  = `^[-+]?(0[bBoOxX][0-9a-fA-F_]+|[0-9.]+_[-+0-9_.eE]*)$`
)

const msgExpectedObject = "Expected an object."

// recordProperties describes the members of a record or an entity.
func recordProperties(fields []schema.Field, shorthands []schema.Shorthand) schema.Object {
	properties := schema.Object{}
	for _, f := range fields {
		properties[f.Name] = fieldSchema(f)
	}
	for _, s := range shorthands {
		s.Field.Deprecation = cmp.Or(s.Deprecation, s.Field.Deprecation)
		properties[s.Field.Name] = fieldSchema(s.Field)
	}
	return properties
}

// fieldSchema describes a member of a record, with what an editor shows of it. Any member may be null, because
// _info.defaults, a partial or a parent can fill it.
func fieldSchema(f schema.Field) schema.Object {
	// What an unsupported field may hold depends on other fields.
	if f.Unsupported {
		return tolerated(strings.TrimSpace("Not supported. " + f.Description))
	}

	out := described(valueSchema(f, "null"), f.Description)
	if f.Default != nil && f.Default != schema.Null {
		out["default"] = f.Default
	}

	// The keyword deprecationMessage would put warnings on exports, which have both the old and the new names.
	if f.Deprecation != nil {
		with(out, tolerated(strings.TrimSpace("Deprecated. "+cmp.Or(f.Deprecation.Message, f.Description))))
	}
	return out
}

// valueSchema describes the values of a field. It also accepts the JSON types in also.
func valueSchema(f schema.Field, also ...any) schema.Object {
	out := typeSchema(f)
	types, isTyped := out["type"].([]any)
	if !isTyped {
		return out
	}
	out["type"] = append(types, also...)

	isScalar := f.Type == schema.String || f.Type == schema.Integer || f.Type == schema.Number
	if isScalar && len(f.OneOf) > 0 {
		out["anyOf"] = choiceSchemas(f, also)
	}
	return out
}

func typeSchema(f schema.Field) schema.Object {
	if f.Eq != nil && *f.Eq == nil {
		// fieldSchema adds null.
		return schema.Object{"type": []any{"string"}, "pattern": templatePattern, "errorMessage": "Must not be set here."}
	}

	switch f.Type {
	case schema.String:
		return schema.Object{"type": []any{"string", "number"}} // a boolean is text too, but editors would suggest it everywhere
	case schema.Boolean:
		return typed("boolean", "a boolean", booleanPattern)
	case schema.Integer:
		return with(typed("integer", "an integer", numberPattern), rangeSchema(f))
	case schema.Number:
		return with(typed("number", "a number", numberPattern), rangeSchema(f))
	case schema.Array, schema.Set:
		return arraySchema(f)
	case schema.Map:
		return mapSchema(f)
	case schema.Record:
		return recordSchema(f)
	case schema.Foreign:
		return schema.Object{"type": []any{"string", "number", "object"}}
	}
	return schema.Object{}
}

// typed accepts a JSON type, templates, and the strings that match one of the patterns.
func typed(name, expected string, patterns ...string) schema.Object {
	return schema.Object{
		"type":         []any{name, "string"},
		"pattern":      strings.Join(append(patterns, templatePattern), "|"),
		"errorMessage": "Expected " + expected + ".",
	}
}

func rangeSchema(f schema.Field) schema.Object {
	out := schema.Object{}
	if f.Between != nil {
		out["minimum"] = f.Between[0]
		out["maximum"] = f.Between[1]
	}
	if f.Gt != nil {
		out["exclusiveMinimum"] = *f.Gt
	}
	return out
}

// choiceSchemas returns the alternatives for a field with a list of values. Editors suggest only the first one's.
// Unsupported values are in the second, because they load in a disabled plugin.
func choiceSchemas(f schema.Field, also []any) []any {
	patterns := []string{templatePattern}
	switch {
	case f.Type != schema.String:
		patterns = append(patterns, numberPattern)
	case f.Referenceable:
		patterns = append(patterns, referencePattern)
	}

	choices := slices.Concat(f.OneOf, f.OneOfExtra)
	var unsupported []string
	for _, v := range f.UnsupportedValues {
		if text, ok := v.(string); ok {
			unsupported = append(unsupported, text)
			choices = slices.DeleteFunc(choices, func(choice any) bool { return choice == v })
		} else if !slices.Contains(choices, v) {
			choices = append(choices, v)
		}
	}
	if len(unsupported) > 0 {
		patterns = append(patterns, exactPattern(unsupported))
	}

	others := schema.Object{"type": append([]any{"string"}, also...), "pattern": strings.Join(patterns, "|")}
	if len(choices) == 0 {
		return []any{others}
	}
	return []any{schema.Object{"enum": distinct(choices)}, others}
}

// distinct removes repeated values, which JSON Schema forbids in an enum.
func distinct(values []any) []any {
	seen := map[string]bool{}
	return slices.DeleteFunc(values, func(v any) bool {
		text := fmt.Sprint(v)
		repeated := seen[text]
		seen[text] = true
		return repeated
	})
}

// exactPattern matches only the given texts.
func exactPattern(texts []string) string {
	quoted := make([]string, len(texts))
	for i, text := range texts {
		quoted[i] = regexp.QuoteMeta(text)
	}
	return "^(" + strings.Join(quoted, "|") + ")$"
}

func arraySchema(f schema.Field) schema.Object {
	var elements schema.Field
	if f.Elements != nil { // a subschema may inherit them
		elements = *f.Elements
	}
	elements.UnsupportedValues = slices.Concat(elements.UnsupportedValues, f.UnsupportedValues)

	out := typed("array", "a list")
	types := []any{"array", "object", "string"}
	if f.AcceptsNumber {
		out = typed("array", "a list or a number", numberPattern)
		types = append(types, "number")
	}

	// As in Lua, {} is an empty list.
	return with(out, schema.Object{"type": types, "additionalProperties": false, "items": valueSchema(elements)})
}

// listSchema describes a list that may be null.
func listSchema(items any) schema.Object {
	out := valueSchema(schema.ArrayOf(schema.Field{}), "null")
	out["items"] = items
	return out
}

func mapSchema(f schema.Field) schema.Object {
	out := mappingSchema()
	if f.Values == nil {
		return out
	}
	if f.Keys == nil || len(f.Keys.OneOf) == 0 {
		out["additionalProperties"] = valueSchema(*f.Values)
		return out
	}

	properties := schema.Object{}
	for _, key := range slices.Concat(f.Keys.OneOf, f.Keys.OneOfExtra, f.Keys.UnsupportedValues) {
		properties[fmt.Sprint(key)] = valueSchema(*f.Values)
	}
	return with(out, closedObject(properties))
}

func recordSchema(f schema.Field) schema.Object {
	isUndeclared := len(f.Fields) == 0 && f.FeatureOn != nil
	if f.Abstract || isUndeclared {
		return mappingSchema()
	}
	return with(mappingSchema(), closedObject(recordProperties(f.Fields, f.Shorthands)))
}

// objectSchema accepts any object, null and templates. It has no errorMessage, which would also replace the message
// that names an unknown field.
func objectSchema() schema.Object {
	return schema.Object{"type": []any{"object", "string", "null"}, "pattern": templatePattern, "patternErrorMessage": msgExpectedObject}
}

// mappingSchema is objectSchema for a record or map. As in Lua, [] is an empty one.
func mappingSchema() schema.Object {
	return with(objectSchema(), schema.Object{
		"type": []any{"object", "array", "string"},
		"if":   schema.Object{"type": "array", "minItems": 1},
		"then": schema.Object{"type": "object", "errorMessage": msgExpectedObject},
	})
}

// closedObject refuses the keys that are neither among the properties nor templates.
func closedObject(properties schema.Object) schema.Object {
	return schema.Object{
		"properties":           properties,
		"patternProperties":    schema.Object{templatePattern: schema.Object{}},
		"additionalProperties": false,
	}
}

func openObject(description string, properties schema.Object) schema.Object {
	return with(objectSchema(), schema.Object{"description": description, "properties": properties})
}

// tolerated describes a key that editors accept, but do not suggest.
func tolerated(description string) schema.Object {
	return schema.Object{"description": description, "doNotSuggest": true}
}

func anyOf(forms []any) any {
	if len(forms) == 1 {
		return forms[0]
	}
	return schema.Object{"anyOf": forms}
}

// described sets the description of a schema, unless it is empty, and returns the schema.
func described(o schema.Object, description string) schema.Object {
	if description != "" {
		o["description"] = description
	}
	return o
}

// with adds keywords to a schema, and returns it.
func with(o, keywords schema.Object) schema.Object {
	maps.Copy(o, keywords)
	return o
}
