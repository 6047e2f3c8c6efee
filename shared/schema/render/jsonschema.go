package render

import (
	"slices"
	"sort"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Form selects the representation of an object that a JSON Schema describes.
type Form uint8

// Forms of an object.
const (
	// Answer is the Admin API response: every field is present, and unset ones are null.
	Answer Form = iota + 1
	// Whole is the request body that creates an object.
	Whole
	// Partial is the request body that updates an object.
	Partial
)

// JSONSchema returns a schema as JSON Schema draft 2020-12, the dialect of OpenAPI 3.1. JSON Schema
// cannot express all entity checks, so they are listed under x-entity-checks in the format of /schemas.
func JSONSchema(s *schema.Schema, form Form) schema.Object {
	return recordSchema(s.Fields, s.Checks, s.Shorthands, form)
}

// Property returns one field as JSON Schema.
func Property(f *schema.Field, form Form) schema.Object { return propertySchema(f, form, false) }

func recordSchema(list []schema.Field, rules []schema.EntityCheck, shorthandFields []schema.Shorthand, form Form) schema.Object {
	properties := schema.Object{}
	var required []any
	for i := range list {
		f := &list[i]
		if form == Answer && f.Hidden {
			continue
		}
		properties[f.Name] = propertySchema(f, form, false)
		alwaysReturned := form == Answer && !f.Transient && !f.Extra
		mustBeSent := form == Whole && requiredOnCreate(f)
		if alwaysReturned || mustBeSent {
			required = append(required, f.Name)
		}
	}

	alternatives := []any{}
	for i := range shorthandFields {
		s := &shorthandFields[i]
		deprecated := s.Deprecation != nil || s.Field.Deprecation != nil
		if form == Answer && s.Translate == nil && !deprecated {
			continue
		}
		o := propertySchema(&s.Field, form, false)
		if deprecated {
			o["deprecated"] = true
		}
		properties[s.Field.Name] = o
		if form == Whole && !deprecated {
			alternatives = append(alternatives, schema.Object{"required": []any{s.Field.Name}})
		}
	}

	out := schema.Object{"type": "object", "properties": properties, "additionalProperties": false}
	if required != nil {
		sort.Slice(required, func(i, j int) bool { return required[i].(string) < required[j].(string) })
		if len(alternatives) > 0 {
			// A shorthand, such as url, can replace the required fields.
			out["anyOf"] = append([]any{schema.Object{"required": required}}, alternatives...)
		} else {
			out["required"] = required
		}
	}

	if len(rules) > 0 && form != Answer {
		out["x-entity-checks"] = renderChecks(rules)
	}
	return out
}

// requiredOnCreate reports whether the body that creates an object must have the field. Foreign keys
// can come from the path instead.
func requiredOnCreate(f *schema.Field) bool {
	hasDefault := f.Default != nil && f.Default != schema.Null
	return f.Required && !f.Auto && !hasDefault && f.Type != schema.Record && f.Type != schema.Foreign
}

// propertySchema renders a field. Values inside containers are not nullable.
func propertySchema(f *schema.Field, form Form, inContainer bool) schema.Object {
	o := typeSchema(f, form)
	mustBeNull := f.Eq != nil && *f.Eq == nil
	setInResponse := form == Answer && isAlwaysSet(f)
	nullable := !inContainer && !setInResponse
	if mustBeNull {
		o = schema.Object{"type": "null"}
	} else if nullable {
		allowNull(o)
	}

	if f.Description != "" {
		o["description"] = f.Description
	}
	if f.Deprecation != nil {
		o["deprecated"] = true
	}

	if form == Whole && f.Default != nil && f.Default != schema.Null {
		o["default"] = f.Default
	}
	if f.Encrypted {
		o["x-encrypted"] = true
	}
	if f.Referenceable {
		o["x-referenceable"] = true
	}
	return o
}

// isAlwaysSet reports whether a stored object has a value for the field.
func isAlwaysSet(f *schema.Field) bool {
	generatedID := f.Auto && f.UUID && f.Name == "id"
	return f.Required || generatedID
}

// allowNull makes a schema returned by typeSchema nullable.
func allowNull(o schema.Object) {
	if t, ok := o["type"].(string); ok {
		o["type"] = []any{t, "null"}
	}
	if list, ok := o["enum"].([]any); ok {
		o["enum"] = append(slices.Clone(list), nil)
	}
	if list, ok := o["anyOf"].([]any); ok {
		o["anyOf"] = append(slices.Clone(list), schema.Object{"type": "null"})
	}
}

func typeSchema(f *schema.Field, form Form) schema.Object {
	switch f.Type {
	case schema.String:
		return stringSchema(f)
	case schema.Integer, schema.Number:
		return numberSchema(f)
	case schema.Boolean:
		return schema.Object{"type": "boolean"}
	case schema.Array, schema.Set:
		return arraySchema(f, form)
	case schema.Map:
		return mapSchema(f, form)
	case schema.Record:
		if f.Abstract {
			return schema.Object{"type": "object"}
		}
		return recordSchema(f.Fields, f.Checks, f.Shorthands, form)
	case schema.Foreign:
		return foreignKeySchema(form)
	}

	return schema.Object{}
}

// vaultReferencePattern matches a vault reference.
const vaultReferencePattern = `^\{vault://.+\}$`

func stringSchema(f *schema.Field) schema.Object {
	o := schema.Object{"type": "string"}
	switch {
	case f.LenEq != nil:
		o["minLength"] = *f.LenEq
		o["maxLength"] = *f.LenEq
	case f.LenMin != nil:
		o["minLength"] = *f.LenMin
	default:
		o["minLength"] = 1
	}
	if f.LenMax != nil {
		o["maxLength"] = *f.LenMax
	}

	addEnum(f, o)
	if f.UUID {
		o["format"] = "uuid"
	}
	if f.IsRegex {
		o["format"] = "regex"
	}
	if all := stringPatterns(f); len(all) == 1 {
		o["pattern"] = all[0].(schema.Object)["pattern"]
	} else if len(all) > 1 {
		o["allOf"] = all
	}

	if !f.Referenceable {
		return o
	}
	return schema.Object{"anyOf": []any{o, schema.Object{"type": "string", "pattern": vaultReferencePattern}}}
}

// stringPatterns returns the pattern constraints of a string field.
func stringPatterns(f *schema.Field) []any {
	var out []any
	add := func(source string) {
		if source != "" {
			out = append(out, schema.Object{"pattern": source})
		}
	}

	if f.StartsWith != "" {
		add("^" + quoteRegex(f.StartsWith))
	}

	add(luaPatternToRegex(f.Match))
	for _, p := range f.MatchAll {
		add(luaPatternToRegex(p.Pattern))
	}

	if f.MatchAny != nil {
		var each []string
		for _, p := range slices.Concat(f.MatchAny.Patterns, f.MatchAny.Beyond) {
			source := luaPatternToRegex(p)
			if source == "" {
				each = nil
				break
			}
			each = append(each, "(?:"+source+")")
		}
		add(strings.Join(each, "|"))
	}

	return out
}

// addEnum adds the field's allowed and forbidden values.
func addEnum(f *schema.Field, o schema.Object) {
	if f.OneOf != nil {
		o["enum"] = slices.Concat(f.OneOf, f.OneOfExtra)
	}
	if f.NotOneOf != nil {
		o["not"] = schema.Object{"enum": f.NotOneOf}
	}
	switch {
	case f.Eq != nil && *f.Eq != nil:
		o["enum"] = []any{*f.Eq}
	case f.Ne != nil && *f.Ne != nil:
		o["not"] = schema.Object{"enum": []any{*f.Ne}}
	}
}

func numberSchema(f *schema.Field) schema.Object {
	o := schema.Object{"type": string(f.Type)}
	if f.Between != nil {
		o["minimum"] = f.Between[0]
		o["maximum"] = f.Between[1]
	}
	if f.Gt != nil {
		o["exclusiveMinimum"] = *f.Gt
	}
	addEnum(f, o)
	return o
}

func arraySchema(f *schema.Field, form Form) schema.Object {
	o := schema.Object{"type": "array"}
	if f.Elements != nil {
		o["items"] = propertySchema(f.Elements, form, true)
	}
	if f.Type == schema.Set && form == Answer {
		o["uniqueItems"] = f.Elements == nil || f.Elements.Type != schema.Record
	}
	addLengths(f, o, "minItems", "maxItems")
	if f.Contains != nil {
		o["contains"] = schema.Object{"const": f.Contains}
	}
	return o
}

func mapSchema(f *schema.Field, form Form) schema.Object {
	o := schema.Object{"type": "object"}
	if f.Values != nil {
		o["additionalProperties"] = propertySchema(f.Values, form, true)
	}
	if f.Keys != nil {
		o["propertyNames"] = propertySchema(f.Keys, form, true)
	}
	addLengths(f, o, "minProperties", "maxProperties")
	return o
}

func addLengths(f *schema.Field, o schema.Object, minKey, maxKey string) {
	if f.LenEq != nil {
		o[minKey] = *f.LenEq
		o[maxKey] = *f.LenEq
	}
	if f.LenMin != nil {
		o[minKey] = *f.LenMin
	}
	if f.LenMax != nil {
		o[maxKey] = *f.LenMax
	}
}

// foreignKeySchema describes a foreign key. Responses hold the ID; requests may use another unique
// field, such as the name.
func foreignKeySchema(form Form) schema.Object {
	id := schema.Object{"type": "string", "format": "uuid"}
	if form == Answer {
		return schema.Object{
			"type": "object", "properties": schema.Object{"id": id}, "required": []any{"id"}, "additionalProperties": false,
		}
	}
	return schema.Object{"type": "object", "properties": schema.Object{"id": id}, "minProperties": 1}
}
