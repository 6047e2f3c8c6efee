package openapi

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Schema is a JSON Schema. The functions of this package do not modify their arguments, so schemas can be shared.
type Schema = schema.Object

// Members holds the members of an object by name. A name that ends in "?" may be absent.
type Members map[string]Schema

// Schemas of simple values.
var (
	String  = Schema{"type": "string"}
	Integer = Schema{"type": "integer"}
	Number  = Schema{"type": "number"}
	Boolean = Schema{"type": "boolean"}
	Strings = Array(String)
	// Any is a value of any type, and AnyObject an object with any members.
	Any       = Schema{}
	AnyObject = Schema{"type": "object", "additionalProperties": true}
	// Message is the body of a response that has only a text.
	Message = Named("message", Object(Members{"message": String}))
	// Position identifies a configuration.
	Position = Named("position", Object(Members{"lineage": String, "generation": Integer, "revision": Integer, "root": String}))
)

// keyDefinition holds the schema of a reference until the document moves it to its components.
const keyDefinition = "x-definition"

// Named makes s the component "api.NAME". Generated clients use the name, so it must not change.
func Named(name string, s Schema) Schema {
	out := ref("schemas/api." + name)
	out[keyDefinition] = s
	return out
}

// Entity refers to the response schema of an entity kind that has endpoints.
func Entity(kind string) Schema { return ref("schemas/" + kind) }

// Object describes an object that has no other members.
func Object(members Members) Schema {
	return Extend(Schema{"type": "object", "additionalProperties": false}, members)
}

// Open is like Object, but allows other members.
func Open(members Members) Schema { return Extend(Schema{"type": "object"}, members) }

// Extend returns a copy of an object's schema in which members are added or replaced.
func Extend(object Schema, members Members) Schema {
	if definition, named := object[keyDefinition].(Schema); named {
		object = definition
	}

	properties := Schema{}
	maps.Copy(properties, propertiesOf(object))
	out := maps.Clone(object)
	out["properties"] = properties

	for key, s := range members {
		name, optional := strings.CutSuffix(key, "?")
		properties[name] = s
		setRequired(out, name, !optional)
	}
	return out
}

// Optional returns a copy of an object's schema that requires no member.
func Optional(object Schema) Schema {
	out := maps.Clone(object)
	delete(out, "required")
	return out
}

// Array describes a list of items.
func Array(item Schema) Schema { return Schema{"type": "array", "items": item} }

// Map describes an object whose names are data.
func Map(value Schema) Schema { return Schema{"type": "object", "additionalProperties": value} }

// Either describes a value that matches at least one of the alternatives.
func Either(alternatives ...Schema) Schema {
	list := make([]any, len(alternatives))
	for i, s := range alternatives {
		list[i] = s
	}
	return Schema{"anyOf": list}
}

// Enum describes a string with one of the given values.
func Enum[T ~string](values ...T) Schema {
	list := make([]any, len(values))
	for i, v := range values {
		list[i] = string(v)
	}
	return Schema{"type": "string", "enum": list}
}

// Nullable allows null as well.
func Nullable(s Schema) Schema {
	name, isSimple := s["type"].(string)
	_, isNullable := s["type"].([]any)
	switch {
	case len(s) == 0, isNullable:
		return s
	case !isSimple, s["enum"] != nil:
		return Either(s, Schema{"type": "null"})
	}

	out := maps.Clone(s)
	out["type"] = []any{name, "null"}
	return out
}

// Page describes one page of a list.
func Page(item Schema) Schema {
	return Open(Members{
		"data":    Array(item),
		"next":    described(Nullable(String), "The path of the next page."),
		"offset?": described(String, "Cursor of the next page; absent on the last page."),
	})
}

func described(s Schema, description string) Schema {
	out := maps.Clone(s)
	out["description"] = description
	return out
}

func ref(path string) Schema { return Schema{"$ref": "#/components/" + path} }

func propertiesOf(object Schema) Schema {
	properties, _ := object["properties"].(Schema)
	return properties
}

func requiredOf(object Schema) []any {
	required, _ := object["required"].([]any)
	return required
}

// setRequired replaces the list of required members, which it keeps sorted.
func setRequired(object Schema, name string, required bool) {
	list := slices.DeleteFunc(slices.Clone(requiredOf(object)), func(other any) bool { return other == name })
	if required {
		list = append(list, name)
	}
	slices.SortFunc(list, func(a, b any) int { return strings.Compare(a.(string), b.(string)) })

	object["required"] = list
	if len(list) == 0 {
		delete(object, "required")
	}
}

// rewrite returns a deep copy of s. It calls change with the copy of each schema in it, innermost first.
func rewrite(s Schema, change func(Schema)) Schema {
	out := maps.Clone(s)
	for _, keyword := range []string{"items", "additionalProperties", keyDefinition} {
		if inner, found := s[keyword].(Schema); found {
			out[keyword] = rewrite(inner, change)
		}
	}

	for _, keyword := range []string{"anyOf", "oneOf", "allOf"} {
		if list, found := s[keyword].([]any); found {
			list = slices.Clone(list)
			for i := range list {
				list[i] = rewrite(list[i].(Schema), change)
			}
			out[keyword] = list
		}
	}

	if properties := maps.Clone(propertiesOf(s)); properties != nil {
		for name, property := range properties {
			properties[name] = rewrite(property.(Schema), change)
		}
		out["properties"] = properties
	}

	change(out)
	return out
}
