package oasvalidation_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/oasvalidation"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const spec32 = `openapi: 3.2.0
$self: https://example.com/apis/shop
paths:
  /orders:
    query: &pet {requestBody: {content: {application/json: {$ref: "#/components/mediaTypes/alias"}, text/json: {$ref: "#/components/mediaTypes/pet"}}}}
    additionalOperations: {COPY: *pet}
    post:
      requestBody:
        content:
          application/jsonl: {schema: {maxItems: 2}, itemSchema: {type: integer}}
          application/json-seq: {itemSchema: {type: object}}
  /form:
    get:
      parameters:
        - name: q
          in: querystring
          required: true
          content: {application/x-www-form-urlencoded: {schema: {properties: {n: {type: integer}}, dependentRequired: {n: [m]}}}}
  /json: {get: {parameters: [{name: q, in: querystring, content: {application/json: {schema: {required: [a+b]}}}}]}}
  /text: {get: {parameters: [{name: q, in: querystring, content: {text/plain: {schema: {maxLength: 3}}}}]}}
  /cookie:
    get: {parameters: [{name: c, in: cookie, style: cookie, schema: {type: array, items: {enum: ["%41"]}}}]}
  /reserved/{p}: {get: {parameters: [{name: p, in: path, allowReserved: true, schema: {const: "a:b"}}]}}
components:
  mediaTypes:
    alias: {$ref: "shop#/components/mediaTypes/pet"}
    pet: {schema: {$ref: "https://example.com/apis/shop#/components/schemas/Pet"}}
  schemas:
    Pet:
      oneOf: [{$ref: "#/components/schemas/Cat"}, {$ref: "#/components/schemas/Other"}]
      discriminator: {propertyName: kind, defaultMapping: Other}
    Cat: {required: [lives]}
    Other: {allOf: [{$ref: "#/components/schemas/Pet"}], required: [name]}
`

func TestOpenAPI32(t *testing.T) {
	as := func(method string, q pdktest.Request) pdktest.Request {
		q.Method = method
		return q
	}

	for _, test := range []struct {
		config  string
		request pdktest.Request
		want    string
	}{
		{"", as("QUERY", post(`{"kind":"Cat","lives":9}`)), ""},
		{"", as("QUERY", post(`{"kind":"Cat","name":"a"}`)), "lives"},
		{"", as("QUERY", postAs("text/json", `{"kind":"Cat"}`)), "lives"},
		{"", as("COPY", post(`{"name":"a"}`)), ""},
		{"", as("COPY", post(`{"kind":"Fox","name":"a"}`)), ""},
		{"", as("COPY", post(`{"kind":"Fox"}`)), "name"},
		{"", as("MOVE", post(`{"name":"a"}`)), "path not found"},
		{"", postAs("application/jsonl", "1\r\n2\n"), ""},
		{"", postAs("application/jsonl", "1\n\"a\""), "/1: got string"},
		{"", postAs("application/jsonl", "1\n2\n3"), "maxItems"},
		{"", postAs("application/jsonl", "1,2"), "not one JSON value"},
		{"", postAs("application/json-seq", "\x1e{\n}\n\x1e{}\n"), ""},
		{"", postAs("application/json-seq", "\x1e{}\n\x1e1\n"), "/1: got number"},
		{"", get("/form?n=1&m=2"), ""},
		{"", get("/form?n=x&m=2"), "want integer"},
		{"", get("/form?n=1"), "querystring 'q'"},
		{"", get("/form"), "required parameter"},
		{`,"validate_request_query_params":false`, get("/form"), ""},
		{`,"query_parameter_check":true`, get("/form?other=1"), "'other' does not exist"},
		{`,"query_parameter_check":true`, get("/json?%7B%22a+b%22:1%7D"), ""},
		{"", get("/json?%7B%7D"), "missing property"},
		{"", get("/json"), ""},
		{"", get("/text?a%20b"), ""},
		{"", get("/text?a=bc"), "maxLength"},
		{"", get("/cookie", "Cookie", "c=%41; c=%41"), ""},
		{"", get("/cookie", "Cookie", "c=%2541"), "cookie 'c'"},
		{"", get("/reserved/a:b"), ""},
	} {
		checkRequest(t, pluginOptions(spec32, test.config), test.request, test.want)
	}
}

func TestInvalidOpenAPI32(t *testing.T) {
	const cookie = "paths: {/a: {get: {parameters: [{name: c, in: cookie, style: cookie}]}}}"
	body := func(ref string) string {
		return "openapi: 3.2.0\n$self: /a\npaths: {/a: {put: {requestBody: {content: {application/json: {$ref: '" + ref + "'}}}}}}\n" +
			"components: {schemas: {A: {}}, mediaTypes: {loop: {$ref: '#/components/mediaTypes/loop'}}}"
	}

	for spec, want := range map[string]string{
		"openapi: 3.20.0\npaths: {}":                                              "expected an OpenAPI",
		"openapi: 3.1.0\n" + cookie:                                               "needs OpenAPI 3.2",
		body("#/components/mediaTypes/none"):                                      "expected a media type",
		body("#/components/mediaTypes/loop"):                                      "expected a media type",
		body("#/components/schemas/A"):                                            "expected a media type",
		body("/b#/components/mediaTypes/a"):                                       "remote and file references",
		"openapi: 3.2.0\npaths: {/a: {put: {}, additionalOperations: {PUT: {}}}}": "PUT is also in additionalOperations",
		"openapi: 3.2.0\npaths: {/a: {get: {parameters: [{name: q, in: querystring, schema: {}}]}}}": "needs content",
	} {
		if _, err := pdktest.TryBuild(t, pluginOptions(spec, "")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want %q", spec, err, want)
		}
	}
}

func TestUnappliedConstraintsAreNamed(t *testing.T) {
	const events = "responses: {200: {content: {text/event-stream: {itemSchema: {required: [data]}}}}}"
	operation := func(fields string) string {
		return "openapi: 3.2.0\npaths: {/a: {additionalOperations: {COPY: {" + fields + "}}}}"
	}

	for _, test := range []struct {
		spec      string
		responses bool
		want      string
	}{
		{spec32, true, ""},
		{operation(events), false, ""},
		{operation(events), true, `itemSchema of "COPY /a"`},
		{operation("requestBody: {content: {multipart/mixed: {prefixEncoding: [{}]}}}"), false, `prefixEncoding of "COPY /a"`},
		{operation("requestBody: {content: {text/event-stream: {schema: {maxItems: 1}}}}"), false, `schema of "COPY /a"`},
		{operation("requestBody: {content: {application/jsonl: {itemSchema: {requried: [a]}}}}"), false, "itemSchema/requried"},
		{operation("parameters: [{name: q, in: querystring, content: {application/x-www-form-urlencoded: {encoding: {}}}}]"), false, "encoding of"},
	} {
		found := oasvalidation.Plugin.Traits.IgnoredInput(schema.Object{"api_spec": test.spec, "validate_response_body": test.responses})
		got := ""
		for _, finding := range found {
			got += finding.What
		}
		if !strings.Contains(got, test.want) || (test.want == "" && got != "") {
			t.Errorf("%s: got %q, want %q", test.spec, got, test.want)
		}
	}
}
