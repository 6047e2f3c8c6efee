package openapi

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/schema/render"
	"github.com/sluice-gateway/sluice/shared/version"
)

// Document returns the OpenAPI 3.1 document. The descriptions of entities and plugins are derived from
// their schemas.
func (a *API) Document() schema.Object {
	paths := schema.Object{}
	for _, e := range a.Endpoints {
		paths[e.Pattern] = a.pathItem(e)
	}
	return schema.Object{
		"openapi": "3.1.0",
		"info": schema.Object{
			"title": "Sluice Admin API", "version": version.Sluice(),
			"summary":     "Gateway configuration through a Kong-compatible Admin API.",
			"description": "Compatible with the Admin API of Kong " + version.Kong + ". Entities are addressed by id or by a unique key, such as the name.",
			"license":     schema.Object{"name": "Apache License 2.0", "identifier": "Apache-2.0"},
		},
		"servers": []any{
			schema.Object{"url": "/", "description": "The default workspace."},
			schema.Object{
				"url": "/{workspace}", "description": "Another workspace, by its name or id.",
				"variables": schema.Object{"workspace": schema.Object{"default": "default", "description": "Name or id of a workspace."}},
			},
		},
		"security":   []any{schema.Object{}, schema.Object{"token": []any{}}, schema.Object{"bearer": []any{}}},
		"tags":       a.tagList(),
		"paths":      paths,
		"components": a.components(),
	}
}

// tagList returns the OpenAPI tags: one per kind, and one for all other paths.
func (a *API) tagList() []any {
	out := []any{schema.Object{"name": tagNode, "description": "Control plane information, data planes and schemas."}}
	seen := map[string]bool{}
	for _, e := range a.Endpoints {
		if e.Entity != nil && !seen[e.Entity.Kind()] {
			seen[e.Entity.Kind()] = true
			out = append(out, schema.Object{"name": e.Entity.Kind()})
		}
	}
	return out
}

const tagNode = "node"

// components returns the shared schemas, parameters and responses.
func (a *API) components() schema.Object {
	schemas := schema.Object{"error": errorSchema()}
	seen := map[string]bool{}
	for _, e := range a.Endpoints {
		if e.Entity != nil && !seen[e.Entity.Kind()] {
			seen[e.Entity.Kind()] = true
			a.addKindSchemas(schemas, e.Entity)
		}
	}
	return schema.Object{
		"schemas":    schemas,
		"parameters": a.parameters(),
		"responses":  errorResponses(),
		"headers": schema.Object{
			"ETag":     schema.Object{"description": "Entity tag of the content, for If-Match.", "schema": schema.Object{"type": "string"}},
			"Revision": schema.Object{"description": "Configuration revision that contains the write.", "schema": schema.Object{"type": "integer"}},
		},
		"securitySchemes": schema.Object{
			"token":  schema.Object{"type": "apiKey", "in": "header", "name": a.TokenHeader, "description": "Admin token, required when RBAC is enforced."},
			"bearer": schema.Object{"type": "http", "scheme": "bearer", "description": "The admin token, sent as Authorization: Bearer."},
		},
	}
}

// Name suffixes of a kind's request schemas. The response schema has no suffix.
const (
	suffixNew    = ".new"
	suffixChange = ".change"
)

// addKindSchemas adds the response, create and update schemas of a kind. A kind with subschemas, such
// as plugins, becomes a oneOf over them.
func (a *API) addKindSchemas(schemas schema.Object, def *entity.Def) {
	for suffix, form := range map[string]render.Form{"": render.Answer, suffixNew: render.Whole, suffixChange: render.Partial} {
		base := render.JSONSchema(def.Schema, form)
		addReferenceKeys(base, def, a.Kinds, form)
		if def.Schema.TTL {
			ttl := schema.Object{"type": []any{"integer", "null"}, "minimum": 0, "maximum": 100_000_000, "description": "Seconds until the entity expires."}
			setProperty(base, "ttl", ttl)
		}
		name := def.Kind() + suffix
		variants := a.Variants(def)
		if len(variants) == 0 || form == render.Partial {
			schemas[name] = base
			continue
		}
		var one []any
		mapping := schema.Object{}
		for _, v := range variants {
			at := def.Kind() + "." + v.Name + suffix
			schemas[at] = withSubschema(base, def, v, form)
			one = append(one, schema.Object{"$ref": "#/components/schemas/" + at})
			mapping[v.Name] = "#/components/schemas/" + at
		}
		schemas[name] = schema.Object{
			"oneOf": one, "discriminator": schema.Object{"propertyName": def.Schema.SubschemaKey, "mapping": mapping},
		}
	}
}

// withSubschema returns a copy of base whose fields are overridden by a subschema.
func withSubschema(base schema.Object, def *entity.Def, subschema *schema.Schema, form render.Form) schema.Object {
	out := schema.Clone(base)
	for i := range subschema.Fields {
		setProperty(out, subschema.Fields[i].Name, render.Property(&subschema.Fields[i], form))
	}
	setProperty(out, def.Schema.SubschemaKey, schema.Object{"const": subschema.Name})
	return out
}

func setProperty(object schema.Object, name string, property schema.Object) {
	if properties, ok := object["properties"].(schema.Object); ok {
		properties[name] = property
	}
}

// addReferenceKeys adds the unique fields by which a foreign field can refer to an entity, besides its
// id.
func addReferenceKeys(object schema.Object, def *entity.Def, kinds *entity.Kinds, form render.Form) {
	if form == render.Answer {
		return
	}
	properties, _ := object["properties"].(schema.Object)
	for i := range def.Schema.Fields {
		f := &def.Schema.Fields[i]
		target := kinds.ByKind(f.Reference)
		property, _ := properties[f.Name].(schema.Object)
		keys, _ := property["properties"].(schema.Object)
		if f.Type != schema.Foreign || target == nil || keys == nil {
			continue
		}
		for j := range target.Schema.Fields {
			if u := &target.Schema.Fields[j]; u.Unique && u.Type == schema.String {
				keys[u.Name] = schema.Object{"type": "string"}
			}
		}
	}
}

func errorSchema() schema.Object {
	messages := schema.Object{"type": "object", "description": "Errors by field; @entity lists errors that span fields.", "additionalProperties": true}
	return schema.Object{
		"type": "object", "required": []any{"message"},
		"properties": schema.Object{
			"message": schema.Object{"type": "string"},
			"name":    schema.Object{"type": "string", "description": "Error type, such as schema violation."},
			"code":    schema.Object{"type": "integer", "description": "Kong's numeric error code."},
			"fields":  messages,
			"options": messages,
		},
		"additionalProperties": true,
	}
}

func (a *API) parameters() schema.Object {
	query := func(name, description string, s schema.Object) schema.Object {
		return schema.Object{"name": name, "in": "query", "description": description, "schema": s}
	}
	header := func(name, description string) schema.Object {
		return schema.Object{"name": name, "in": "header", "description": description, "schema": schema.Object{"type": "string"}}
	}
	return schema.Object{
		"size": query("size", "Number of entities per page.",
			schema.Object{"type": "integer", "minimum": 1, "maximum": a.MaxPageSize, "default": a.PageSize}),
		"offset": query("offset", "Pagination cursor: the offset returned with the previous page.", schema.Object{"type": "string", "minLength": 1}),
		"tags": query("tags", "Filter by tags: a,b matches all tags, a/b matches any; "+strconv.Itoa(a.MaxTags)+" at most.",
			schema.Object{"type": "string", "minLength": 1}),
		"plugin_name":   query("name", "Only the configs of this plugin.", schema.Object{"type": "string"}),
		"name_contains": query("name_contains", "Case-insensitive substring of the name.", schema.Object{"type": "string"}),
		"search": query("search", "Case-insensitive substring of the name, paths, hosts, tags or a similar field, or the whole id.",
			schema.Object{"type": "string"}),
		"sort_by": query("sort_by", "The field to sort by, such as name or updated_at. The error for another field lists the valid ones.",
			schema.Object{"type": "string"}),
		"sort_desc":     query("sort_desc", "Reverse the order of sort_by.", schema.Object{"enum": []any{"true", "false", "1", "0"}}),
		"expand":        query("expand", "Add the names of referenced entities to the response.", schema.Object{"enum": []any{"names"}}),
		"If-Match":      header("If-Match", "Write only if the current ETag is one of these."),
		"If-None-Match": header("If-None-Match", "Return 304 if the current ETag is one of these. On writes, * requires that the entity does not exist."),
		"Wait":          header("X-Sluice-Wait", "Wait until all connected data planes, or the given number, have applied the write."),
		"Effect": header("X-Sluice-Effect",
			"If true, the response's headers of this name show what happens to a sample request of each affected route."),
	}
}

// errorResponses returns the shared error responses.
func errorResponses() schema.Object {
	out := schema.Object{}
	for name, description := range map[string]string{
		"BadRequest": "Invalid input; see fields for details.", "NotFound": "Entity or path not found.",
		"Conflict": "Unique constraint violation.", "PreconditionFailed": "The entity does not match If-Match.",
		"TooLarge": "The body is too large.",
	} {
		out[name] = schema.Object{
			"description": description,
			"content":     schema.Object{mediaJSON: schema.Object{"schema": schema.Object{"$ref": "#/components/schemas/error"}}},
		}
	}
	// Some errors are HTML pages, like those of nginx.
	for name, description := range map[string]string{"UnsupportedMediaType": "Unsupported content type.", "Error": "The request was refused or failed."} {
		out[name] = schema.Object{
			"description": description, "content": schema.Object{
				"text/html": schema.Object{"schema": schema.Object{"type": "string"}},
				mediaJSON:   schema.Object{"schema": schema.Object{"$ref": "#/components/schemas/error"}},
			},
		}
	}
	out["NotModified"] = schema.Object{"description": "Not modified."}
	return out
}

// operationID derives a unique name from a method and a path.
func operationID(method, pattern string) string {
	words := []string{strings.ToLower(method)}
	for part := range strings.FieldsFuncSeq(pattern, func(r rune) bool { return r == '/' }) {
		name := strings.NewReplacer("{", "by-", "}", "", ".", "-").Replace(part)
		words = append(words, name)
	}
	if len(words) == 1 {
		words = append(words, "root")
	}
	return strings.Join(words, "-")
}

// methodsWithoutBody is the set of methods whose requests have no body.
var methodsWithoutBody = map[string]bool{http.MethodGet: true, http.MethodDelete: true}
