// Package apispec lists the operations of an OpenAPI document, and converts them to a declarative
// configuration. It reads no other file and no URL.
package apispec

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/sluice-gateway/sluice/shared/plugins/oasvalidation"
)

type object = map[string]any

// Document is an OpenAPI 3.0 or 3.1 document.
type Document struct {
	// Operations are sorted by path and method.
	Operations []Operation

	root    object
	outline *openapi3.T
	// schemas are those of parameters and request bodies, by the title of their placeholder in outline.
	schemas object
	isV31   bool
}

// Operation is one method of one path, without its responses. Read its schemas with Document.Schema.
type Operation struct {
	*openapi3.Operation

	Method, Path string
	// AllParameters includes those that the operation inherits from its path.
	AllParameters []*openapi3.Parameter

	item *openapi3.PathItem
}

var supportedVersion = regexp.MustCompile(`^3(\.[01](\..*)?)?$`)

// Read parses a document in JSON or YAML.
func Read(text []byte) (_ *Document, err error) {
	root, err := oasvalidation.Decode(text)
	if root != nil { // a syntax error has its own line
		defer func() { err = locate(root, err) }()
	}
	if err != nil {
		return nil, err
	}
	version := fmt.Sprint(root["openapi"])
	if root["swagger"] != nil {
		return nil, errors.New("this is a Swagger 2.0 document; convert it to OpenAPI 3.0 or 3.1")
	}
	if !supportedVersion.MatchString(version) {
		return nil, errors.New(`expected an OpenAPI document, whose field "openapi" is 3.0.x or 3.1.x`)
	}
	d := &Document{root: root, schemas: object{}, isV31: strings.HasPrefix(version, "3.1")}
	outline, _ := d.outlineOf(root, "").(object)
	outline["openapi"] = version
	text, err = json.Marshal(outline)
	if err != nil {
		return nil, err
	}
	d.outline, err = openapi3.NewLoader().LoadFromData(text)
	if err != nil {
		return nil, err
	}
	items := d.outline.Paths.Map()
	for _, path := range slices.Sorted(maps.Keys(items)) {
		if !strings.HasPrefix(path, "/") {
			return nil, errorAt(fmt.Errorf("path %q must start with /", path), "paths", path)
		}
		if item := items[path]; item != nil {
			d.addOperations(path, item)
		}
	}
	if len(d.Operations) == 0 {
		return nil, errors.New("the document has no operations under paths")
	}
	return d, nil
}

func (d *Document) addOperations(path string, item *openapi3.PathItem) {
	byMethod := item.Operations()
	for _, method := range slices.Sorted(maps.Keys(byMethod)) {
		op := Operation{Operation: byMethod[method], Method: method, Path: path, item: item}
		for _, ref := range slices.Concat(item.Parameters, op.Parameters) {
			if ref == nil || ref.Value == nil {
				continue
			}
			overridden := func(p *openapi3.Parameter) bool { return p.In == ref.Value.In && p.Name == ref.Value.Name }
			op.AllParameters = append(slices.DeleteFunc(op.AllParameters, overridden), ref.Value)
		}
		d.Operations = append(d.Operations, op)
	}
}

var (
	// namedByAuthor are the fields whose keys are names, not keywords.
	namedByAuthor = []string{"parameters", "requestBodies", "pathItems", "variables"}
	unusedFields  = []string{"info", "schemas", "responses", "headers", "example", "examples", "links", "callbacks", "encoding", "tags", "webhooks"}
)

// outlineOf returns the part of node that kin-openapi reads; key is its key in its parent. Schemas become
// placeholders, so that they keep the keywords that kin-openapi's types cannot hold.
func (d *Document) outlineOf(node any, key string) any {
	return mapChildren(node, func(name string, child any) (any, bool) {
		switch {
		case slices.Contains(namedByAuthor, key):
			return d.outlineOf(child, ""), true
		case slices.Contains(unusedFields, name):
			return nil, false
		case strings.HasPrefix(name, "x-"):
			return child, true
		case name == "schema":
			title := fmt.Sprint(len(d.schemas))
			d.schemas[title] = child
			return object{"title": title}, true
		}
		if number, ok := child.(json.Number); ok { // such as an unquoted port in a server variable
			return number.String(), true
		}
		return d.outlineOf(child, name), true
	})
}

// mapChildren returns a copy of an object or array with each child replaced, and any other value as it is.
// The children of an array have no name, and are always kept.
func mapChildren(node any, replace func(name string, child any) (_ any, keep bool)) any {
	switch node := node.(type) {
	case object:
		out := make(object, len(node))
		for name, child := range node {
			if v, keep := replace(name, child); keep {
				out[name] = v
			}
		}
		return out
	case []any:
		out := make([]any, len(node))
		for i, child := range node {
			out[i], _ = replace("", child)
		}
		return out
	}
	return node
}
