package apispec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Limits on the references that are inlined in one schema, which could otherwise grow exponentially.
const (
	maxInlinedDepth = 8
	maxInlinedRefs  = 100
)

// inliner writes the schemas of requests without references, for tools. A reference that is recursive or
// beyond the limits allows any value.
type inliner struct {
	document *Document
	// open are the references that are being inlined. Their number is limited to depth.
	open         []string
	depth, count int
	err          error
}

// replacePlaceholders returns a part of the outline with its schemas, and without other extensions than argumentName.
func (in *inliner) replacePlaceholders(node any) any {
	return mapChildren(node, func(name string, child any) (any, bool) {
		if placeholder, ok := child.(object); ok && name == "schema" {
			return in.fit(in.document.source.Schemas[fmt.Sprint(placeholder["title"])]), true
		}
		return in.replacePlaceholders(child), name == argumentName || (name != "itemSchema" && !strings.HasPrefix(name, "x-"))
	})
}

// fit inlines a schema to the greatest depth that is within the limits.
func (in *inliner) fit(schema any) any {
	for in.depth = maxInlinedDepth; ; in.depth-- {
		in.count = 0
		out := in.inline(schema)
		if in.count <= maxInlinedRefs {
			return out
		}
	}
}

func (in *inliner) inline(node any) any {
	node = mapChildren(node, func(name string, child any) (any, bool) {
		switch name {
		case "properties":
			return mapChildren(child, func(_ string, property any) (any, bool) { return in.inline(property), true }), true
		case "example", "examples", "default", "enum", "const":
			return child, true
		case "discriminator", "xml", "$id", "$anchor", "$schema":
			return nil, false
		}
		if strings.HasPrefix(name, "x-") {
			return nil, false
		}
		return in.inline(child), true
	})

	fields, ok := node.(object)
	if !ok {
		return node
	}

	// Without the discriminator, or with a reference cut off, several branches may match.
	if fields["oneOf"] != nil && fields["anyOf"] == nil {
		fields["anyOf"] = fields["oneOf"]
		delete(fields, "oneOf")
	}
	removeReadOnly(fields)

	ref, ok := fields["$ref"].(string)
	if !ok {
		return fields
	}
	delete(fields, "$ref")
	if fields["properties"] != nil {
		return object{"allOf": []any{in.resolve(ref), fields}}
	}
	return merged(in.resolve(ref), fields)
}

func (in *inliner) resolve(ref string) object {
	if len(in.open) == in.depth || in.count > maxInlinedRefs || slices.Contains(in.open, ref) {
		return object{}
	}
	target, err := lookup(in.document.schemaRoot, ref)
	in.err = cmp.Or(in.err, err)
	in.count++
	in.open = append(in.open, ref)
	out, _ := in.inline(target).(object)
	in.open = in.open[:len(in.open)-1]
	return out
}

// removeReadOnly removes the properties that only responses have.
func removeReadOnly(schema object) {
	properties, _ := schema["properties"].(object)
	for name, property := range properties {
		if fields, _ := property.(object); fields["readOnly"] != true {
			continue
		}
		delete(properties, name)
		if required, ok := schema["required"].([]any); ok {
			schema["required"] = slices.DeleteFunc(required, func(v any) bool { return v == name })
		}
	}
}
