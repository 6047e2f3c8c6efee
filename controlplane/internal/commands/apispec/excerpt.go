package apispec

import (
	"maps"
	"net/url"
	"slices"
	"strings"
)

var (
	// namedByAuthor are the fields whose keys are names, not keywords.
	namedByAuthor = []string{"parameters", "requestBodies", "pathItems", "variables", "webhooks", "securitySchemes", "securityDefinitions", "mediaTypes"}
	unusedFields  = []string{
		"responses", "headers", "example", "examples", "links", "callbacks", "encoding", "prefixEncoding", "itemEncoding", "tags", "externalDocs",
	}
	// detailFields are those that only tools and request-validator use.
	detailFields = []string{"requestBody", "content", "items", "description", "summary", "securitySchemes", "securityDefinitions"}
	// verbatimFields have keywords of their own.
	verbatimFields = []string{"schema", "itemSchema", "schemas", "definitions", "security", argumentName}
)

// usedPart returns what the conversion uses of a document, so that no fault in the rest stops it.
func usedPart(root object, withSchemas bool) object {
	used := asObject(withoutUnused(root, "#", withSchemas))
	return excerpt(used, slices.Collect(maps.Keys(asObject(used["paths"]))))
}

// withoutUnused copies node, whose key in its parent is key, or "#" for the document.
func withoutUnused(node any, key string, withSchemas bool) any {
	return mapChildren(node, func(name string, child any) (any, bool) {
		switch {
		case slices.Contains(namedByAuthor, key):
			return withoutUnused(child, "", withSchemas), true
		case slices.Contains(unusedFields, name), !withSchemas && slices.Contains(detailFields, name):
			return nil, false
		case !withSchemas && name == "schema":
			return object{"minLength": asObject(child)["minLength"]}, true // see quantifier
		case slices.Contains(verbatimFields, name), strings.HasPrefix(name, "x-kong"):
			return child, true
		case strings.HasPrefix(name, "x-"):
			return child, key == "#" || key == "components" // these may hold the targets of references
		}
		return withoutUnused(child, name, withSchemas), true
	})
}

// commonFields apply to all paths of a document.
var commonFields = []string{
	"openapi", "swagger", "info/title", "info/version", "jsonSchemaDialect", "servers", "host", "basePath", "schemes",
	"consumes", "produces", "security", "securityDefinitions", "components/securitySchemes",
}

// excerpt returns a document with some paths of root, and all that they refer to. Everything keeps its
// place, so references stay valid. The result shares memory with root.
func excerpt(root object, paths []string) object {
	e := excerpter{root: root, selected: &selection{}}
	for _, field := range commonFields {
		e.include(strings.Split(field, "/")...)
	}
	for name := range root {
		if strings.HasPrefix(name, "x-kong") {
			e.include(name)
		}
	}
	for _, path := range paths {
		e.include("paths", path)
	}
	for i := 0; i < len(e.values); i++ { // following a reference appends to values
		eachField(e.values[i], e.follow)
	}
	return asObject(e.selected.of(root))
}

// selection is a tree of keys that selects a whole value, or parts of its fields.
type selection struct {
	whole  bool
	fields map[string]*selection
}

func (s *selection) field(name string) *selection {
	if s.fields == nil {
		s.fields = map[string]*selection{}
	}
	if s.fields[name] == nil {
		s.fields[name] = &selection{}
	}
	return s.fields[name]
}

func (s *selection) of(node any) any {
	if s.whole {
		return node
	}
	out := object{}
	for name, field := range s.fields {
		out[name] = field.of(asObject(node)[name])
	}
	return out
}

type excerpter struct {
	root     object
	selected *selection
	// values are those that are selected whole.
	values []any
}

// include selects the value that keys lead to, if there is one. An array is selected whole.
func (e *excerpter) include(keys ...string) {
	var node any = e.root
	s := e.selected
	for _, key := range keys {
		fields, ok := node.(object)
		if !ok {
			break
		}
		node, ok = fields[key]
		if !ok {
			return
		}
		s = s.field(key)
	}
	if !s.whole {
		s.whole = true
		e.values = append(e.values, node)
	}
}

// follow includes what a field refers to.
func (e *excerpter) follow(name string, value any) {
	switch name {
	case "$ref", "$dynamicRef":
		ref, _ := value.(string)
		e.includeTarget(ref)
	case "discriminator":
		targets := slices.Collect(maps.Values(asObject(asObject(value)["mapping"])))
		for _, target := range append(targets, asObject(value)["defaultMapping"]) {
			nameOrRef, _ := target.(string)
			e.include("components", "schemas", nameOrRef)
			e.includeTarget(nameOrRef)
		}
	}
}

// includeTarget includes the whole component or path that a reference points into.
func (e *excerpter) includeTarget(ref string) {
	ref, _ = url.PathUnescape(ref)
	pointer, isPointer := strings.CutPrefix(ref, "#/")
	if !isPointer {
		if strings.HasPrefix(ref, "#") { // an anchor, which may be anywhere
			e.include()
		}
		return
	}
	keys := strings.Split(pointer, "/")
	for i, key := range keys {
		keys[i] = pointerUnescaper.Replace(key)
	}
	depth := 2
	if keys[0] == "components" {
		depth = 3
	}
	e.include(keys[:min(len(keys), depth)]...)
}
