package openapi

import (
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/version"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Document returns the OpenAPI 3.1 document. The descriptions of entities and plugins are derived from
// their schemas.
func (a *API) Document() schema.Object {
	a.schemas = Schema{"error": errorSchema()}
	paths := schema.Object{}
	for _, e := range a.Endpoints {
		paths[e.Pattern] = a.pathItem(e)
	}

	return schema.Object{
		"openapi": "3.1.0",
		"info": schema.Object{
			"title": "Sluice Admin API", "version": version.Sluice(),
			"summary": "Gateway configuration through a Kong-compatible Admin API.",
			"description": "Compatible with the Admin API of Kong " + version.Kong + ". Entities are addressed by id or by a unique key, such as the name. " +
				"Only JSON bodies are described. Entities can also be sent as forms: config.minute=5, paths[]=/a; an empty value is null.",
			"license": schema.Object{"name": "Apache License 2.0", "identifier": "Apache-2.0"},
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
	seen := map[string]bool{}
	for _, e := range a.Endpoints {
		if e.Entity != nil && !seen[e.Entity.Kind()] {
			seen[e.Entity.Kind()] = true
			a.addKindSchemas(e.Entity)
		}
	}

	return schema.Object{
		"schemas":    a.schemas,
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

func (a *API) addSchema(name string, s Schema) { a.schemas[name] = a.publish(s) }

// publish returns s as the document has it, and adds its Named schemas to the components.
func (a *API) publish(s Schema) Schema {
	return rewrite(s, func(s Schema) {
		if definition, named := s[keyDefinition]; named {
			a.schemas[path.Base(s["$ref"].(string))] = definition
			delete(s, keyDefinition)
		}

		types, _ := s["type"].([]any)
		isObject := s["type"] == "object" || slices.Contains(types, "object")
		if isObject && s["properties"] == nil && s["additionalProperties"] == nil {
			s["additionalProperties"] = true // openapi-typescript would allow no member
		}
	})
}

func errorSchema() schema.Object {
	messages := described(Nullable(AnyObject), "Errors by field; @entity lists errors that span fields.")
	return schema.Object{
		"type": "object", "required": []any{"message"},
		"properties": schema.Object{
			"message": schema.Object{"type": "string"},
			"name":    schema.Object{"type": "string", "description": "Error type, such as schema violation."},
			"code":    schema.Object{"type": "integer", "description": "Kong's numeric error code."},
			"fields":  messages,
			"options": messages,
			"hints":   described(Strings, "What the request may have meant."),
			"errors":  described(Strings, "The errors of a declarative file, each with its entity."),
			"index":   described(Integer, "The operation of a batch that failed, from 0."),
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
		"name_contains": query("name_contains", "Case-insensitive substring of the name.", schema.Object{"type": "string"}),
		"search": query("search", "Case-insensitive substring of the name, paths, hosts, tags or a similar field, or the whole id.",
			schema.Object{"type": "string"}),
		"sort_by": query("sort_by",
			"The field to sort by, such as name or updated_at, or requests or error_rate for services and routes. The error for another lists the valid ones. "+
				"Later pages of a list that is sorted by traffic keep the first one's period, so their offset expires, normally after 6 minutes.",
			schema.Object{"type": "string"}),
		"sort_desc":     query("sort_desc", "Reverse the order of sort_by.", schema.Object{"enum": []any{"true", "false", "1", "0"}}),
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
		"TooLarge": "The body is too large.", "Error": "The request was refused or failed.",
	} {
		out[name] = schema.Object{
			"description": description,
			"content":     schema.Object{mediaJSON: schema.Object{"schema": schema.Object{"$ref": "#/components/schemas/error"}}},
		}
	}

	out["ErrorOrPage"] = schema.Object{
		"description": "The request was refused or failed. Some errors are HTML pages, like those of nginx.",
		"content": schema.Object{
			"text/html": schema.Object{"schema": String},
			mediaJSON:   schema.Object{"schema": ref("schemas/error")},
		},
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
