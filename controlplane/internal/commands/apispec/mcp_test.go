package apispec

import (
	"fmt"
	"strings"
	"testing"
)

func TestMCP(t *testing.T) {
	t.Parallel()
	const (
		one  = "paths: {/a: {get: {}}}\n"
		body = "paths: {/a: {put: {requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/0'}}}}}}}\ncomponents:\n schemas:\n"
	)

	var exponential strings.Builder
	for i := range 20 {
		ref := fmt.Sprintf("{$ref: '#/components/schemas/%d'},", (i+1)%20)
		fmt.Fprintf(&exponential, "  '%d': {oneOf: [%s]}\n", i, strings.Repeat(ref, 20))
	}

	for _, tt := range []struct{ document, want string }{
		{one, `"read_only_hint":true,"title":"GET /a"},"description":"GET /a","method":"GET","name":"get-a","path":"/a"}]`},
		{one + "x-kong-route-defaults: {hosts: [a.test]}", `"hosts":["a.test"],"methods":["GET","POST","DELETE"],"name":"api-mcp","paths":["~/api-mcp$"]`},
		{one + "x-kong-plugin-key-auth: {config: {key_names: [k]}}\nx-kong-plugin-rate-limiting: {}", `{"key_names":["k"]},"name":"key-auth"}]`},
		{one + "x-kong-mcp-proxy: {mode: conversion-only}", `"mode":"conversion-only","tools":[{`},
		{one + "components: {securitySchemes: {o: {x-kong-mcp-acl: {}}}}", "error: --mcp: x-kong-mcp-acl"},
		{one + "x-kong-mcp-exclude: true", "ignored x-kong-mcp-exclude"},
		{"paths: {/api-mcp: {get: {}}}", "error: --mcp: the document has the path /api-mcp"},
		{"paths: {/a: {get: {operationId: listPets}, put: {x-kong-mcp-tool-name: list-pets}}}", `"list-pets_2"`},
		{"paths: {/a: {get: {x-kong-route-defaults: {hosts: [b.test]}}}}", `"host":"b.test"`},
		{"paths: {/a: {get: {x-kong-mcp-exclude: true}, head: {}}}", "no operation can be a tool"},
		{"paths: {/a: {get: {x-kong-mcp-exclude: 'true'}}}", "expected true or false"},
		{"paths: {/a: {get: {}, put: {requestBody: {content: {image/png: {}}}}}}", "PUT /a gets no tool"},
		{`paths: {/a: {get: {description: '${{ env "DECK_A" }}'}}}`, `"description":"$ {{ env`},
		{
			"paths: {'/{id}': {parameters: [{name: id, in: path, schema: {type: integer}}], get: {parameters: [{name: Authorization, in: header}]}}}",
			`"parameters":[{"in":"path","name":"id","schema":{"type":"integer"}}]`,
		},
		{
			body + "  '0': {required: [id, xml], properties: {id: {readOnly: true}, xml: {$ref: '#/components/schemas/0'}}}",
			`"schema":{"properties":{"xml":{}},"required":["xml"]}`,
		},
		{"paths: {/a: {get: {parameters: [{name: $f, in: query}]}}}", "refuse the argument name query_$f"},
		{"paths: {/a: {get: {parameters: [{name: $f, in: query, x-mcp-argument: f}]}}}", `"x-mcp-argument":"f"`},
		{body + "  other: {}", "not found"},
		{body + exponential.String(), `"schema":{"anyOf":[{"anyOf":[{},`},
	} {
		if got := convert("openapi: 3.0.3\n"+tt.document, Options{MCP: true}); !strings.Contains(got, tt.want) {
			t.Errorf("convert(%q) = %s\nwant it to contain %s", tt.document, got, tt.want)
		}
	}
}
