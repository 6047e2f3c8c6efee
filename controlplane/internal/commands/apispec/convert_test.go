package apispec

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
)

// convert returns the configuration as JSON followed by the warnings, or the error.
func convert(text string, o Options) string {
	o.Plugin = plugins.Bundled().ByName
	config, warnings, err := Convert([]byte(text), o)
	if err != nil {
		return "error: " + err.Error()
	}
	return embed(config, "") + strings.Join(warnings, "\n")
}

func TestConvert(t *testing.T) {
	t.Parallel()
	const (
		head = "openapi: 3.0.3\n"
		one  = head + "paths: {/a: {get: {}}}\n"
	)

	for _, tt := range []struct{ document, want string }{
		{"[]", "error: expected an OpenAPI 3.0, 3.1, 3.2 or Swagger 2.0 document"},
		{"swagger: '2.0'", "error: the document has no operations"},
		{head, "error: the document has no operations"},
		{head + "paths: {/a: {$ref: other.yaml}}", `error: $ref "other.yaml"`},
		{one + "x-kong-plugin-acl: {$ref: '#/nope'}", `error: x-kong-plugin-acl: $ref "#/nope": not found`},
		{one + "x-kong-plugin-acl: false", "error: x-kong-plugin-acl: expected an object"},
		{one + "servers: [{url: 'http://{env}.test'}]", "the variable {env} is not defined"},
		{one + "x-kong-plugins-acl: {}", "ignored x-kong-plugins-acl"},
		{one, "localhost is used"},
		{one + "servers: [{url: 'http://a.test:{p}', variables: {p: {default: 81}}}]", `"port":81`},
		{
			one + "servers: [{url: 'http://a.test'}, {url: 'http://b.test'}, {url: 'https://c.test'}]",
			`"targets":[{"target":"a.test:80"},{"target":"b.test:80"}]`,
		},
		{one + "x-kong-tags: [t]\nx-kong-route-defaults: {regex_priority: 5}", `"regex_priority":5,"strip_path":false,"tags":["t"]`},
		{"openapi: 3.2.0\npaths: {/a: {query: {}}}", `"methods":["QUERY"],"name":"api_a_query"`},
		{"openapi: 3.2.0\npaths: {/a: {additionalOperations: {COPY: {}}}}", `"methods":["COPY"],"name":"api_a_copy"`},
		{"openapi: 3.2.0\npaths: {/a: {get: {}, additionalOperations: {M-SEARCH: {}}}}", "M-SEARCH /a gets no route"},
		{one + "x-kong-plugin-mocking: {}", `\"get\": {}\n    }\n  }\n}"`},
		{head + "paths: {/a-b: {get: {}}, /a/b: {get: {}}}", `"api_a-b_get_2"`},
		{head + "paths: {'/{1}/{a-b}.{a_b}': {get: {}}}", `"~/(?<_1>[^#?/]+)/(?<a_b>[^#?/]+)\\.(?<_3>[^#?/]+)$"`},
		{head + "security: [{k: []}]\npaths: {/a: {get: {security: []}, post: {x-kong-plugin-jwt: {}}, put: {}}}", "1 of 3 operations, such as PUT /a"},
		{
			head +
				"x-kong-plugin-request-validator: {}\npaths: {/a: {put: {requestBody: {content: {application/json: {schema: {type: string, nullable: true}}}}}}}",
			`\"type\":[\"string\",\"null\"]`,
		},
	} {
		if got := convert(tt.document, Options{}); !strings.Contains(got, tt.want) {
			t.Errorf("convert(%q) = %s\nwant it to contain %s", tt.document, got, tt.want)
		}
	}
}
