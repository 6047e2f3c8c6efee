package apispec

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/pdk/validation/openapi"
)

var pointerUnescaper = strings.NewReplacer("~1", "/", "~0", "~")

// lookup returns the value that a $ref points to.
func lookup(root object, ref string) (any, error) {
	node := openapi.Lookup(root, ref)
	if node == nil {
		return nil, fmt.Errorf("$ref %q: not found", ref)
	}
	return node, nil
}

// Schema returns the schema of a parameter or request body as a self-contained JSON Schema: draft 4 for
// OpenAPI 3.0, and draft 2020-12 for 3.1. What it refers to is under "definitions".
func (d *Document) Schema(placeholder *openapi3.SchemaRef) (any, error) {
	b := bundler{document: d, definitions: object{}}
	out := b.bundle(d.source.Schemas[placeholder.Value.Title], "")
	if fields, ok := out.(object); ok && len(b.definitions) > 0 {
		fields["definitions"] = b.definitions
	}
	return out, b.err
}

// bundler copies a schema and collects the schemas that it refers to.
type bundler struct {
	document    *Document
	definitions object
	err         error
}

func (b *bundler) bundle(node any, key string) any {
	fields, _ := node.(object)
	return mapChildren(node, func(name string, child any) (any, bool) {
		text, isText := child.(string)
		switch {
		case key == "properties":
			return b.bundle(child, ""), true
		case name == "$ref" && isText:
			return b.define(text), true
		case name == "type" && isText && fields["nullable"] == true && !b.document.source.IsV31:
			return []any{text, "null"}, true
		case slices.Contains([]string{"example", "examples", "default", "enum", "const"}, name), strings.HasPrefix(name, "x-"):
			return child, true
		}
		return b.bundle(child, name), true
	})
}

// define adds the target of a reference to the definitions, and returns the new reference.
func (b *bundler) define(ref string) string {
	name := strings.NewReplacer("#/components/schemas/", "", "/", ":", "~", ":").Replace(ref)
	if _, known := b.definitions[name]; !known {
		b.definitions[name] = nil // ends a recursion
		target, err := lookup(b.document.schemaRoot, ref)
		b.err = cmp.Or(b.err, err)
		b.definitions[name] = b.bundle(target, "")
	}
	return "#/definitions/" + url.PathEscape(name)
}

// completeValidator returns a request-validator with the schemas that its config lacks, or nil if it has
// nothing to check. captures maps path parameters to the groups of the route's regex.
func (c *converter) completeValidator(plugin object, op *Operation, captures map[string]string) (object, error) {
	config := object{}
	var parameters []object
	for _, p := range op.AllParameters {
		if p.In == openapi3.ParameterInCookie {
			c.warn("request-validator does not check the cookie %q; --validate does", p.Name)
			continue
		}

		parameter, err := c.validatorParameter(p)
		if err != nil {
			return nil, fmt.Errorf("parameter %q: %w", p.Name, err)
		}
		if p.In == openapi3.ParameterInPath {
			parameter["name"] = cmp.Or(captures[p.Name], p.Name)
		}
		parameters = append(parameters, parameter)
		config["parameter_schema"] = parameters
	}

	if err := c.describeBody(config, op.RequestBody); err != nil {
		return nil, fmt.Errorf("requestBody: %w", err)
	}

	given, _ := plugin["config"].(object)
	if given["body_schema"] == nil { // which is in Kong's notation by default
		config["version"] = "draft4"
		if c.document.source.IsV31 {
			config["version"] = "draft202012"
		}
	} else if text, _ := given["body_schema"].(string); strings.HasPrefix(text, "{") {
		config["version"] = "draft4"
	}

	for name, v := range given {
		if v != nil {
			config[name] = v
		}
	}

	if config["body_schema"] == nil && config["parameter_schema"] == nil {
		if given["allowed_content_types"] == nil {
			return nil, nil
		}
		config["body_schema"] = "{}"
	}
	return merged(plugin, object{"config": config}), nil
}

func (c *converter) validatorParameter(p *openapi3.Parameter) (object, error) {
	method, err := p.SerializationMethod()
	if err != nil {
		return nil, err
	}
	out := object{"in": p.In, "name": p.Name, "required": p.Required}
	if p.Schema == nil {
		return out, nil
	}
	schema, err := c.document.Schema(p.Schema)
	explode := method.Explode && (p.Explode != nil || method.Style == openapi3.SerializationForm)
	return merged(out, object{"style": method.Style, "explode": explode, "schema": embed(schema, "")}), err
}

// describeBody adds the content types and the first JSON schema of a body to a request-validator's config.
func (c *converter) describeBody(config object, body *openapi3.RequestBodyRef) error {
	if body == nil || body.Value == nil || len(body.Value.Content) == 0 {
		return nil
	}
	types := slices.Sorted(maps.Keys(body.Value.Content))
	config["allowed_content_types"] = types
	for _, name := range types {
		if media := body.Value.Content[name]; payload.IsJSON(name) && media != nil && media.Schema != nil {
			schema, err := c.document.Schema(media.Schema)
			config["body_schema"] = embed(schema, "")
			return err
		}
	}
	return nil
}
