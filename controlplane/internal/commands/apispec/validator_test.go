package apispec

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// imported converts a document, and returns the configuration and the warnings.
func imported(t *testing.T, document string, o Options) (gjson.Result, []string) {
	t.Helper()
	o.Plugin = plugins.Bundled().ByName
	o.Server = "http://api.test"
	config, warnings, err := Convert([]byte(document), o)
	if err != nil {
		t.Fatalf("Convert(%s): %v", document, err)
	}
	return gjson.Parse(embed(config, "")), warnings
}

func optionsOf(plugin gjson.Result) pdktest.Options {
	return pdktest.Options{Plugin: plugins.Bundled().ByName(plugin.Get("name").Str), Config: plugin.Get("config").Raw}
}

const lawSchemas = `
components:
  schemas:
    Id: {type: integer, format: int32, readOnly: true}
    Base: {properties: {id: {$ref: '#/components/schemas/Id'}}}
    Cat: {allOf: [{$ref: '#/components/schemas/Pet'}, {required: [a], properties: {a: {type: integer}}}]}
    Dog: {properties: {a: {type: string}}}
    Pet:
      oneOf: [{$ref: '#/components/schemas/Cat'}, {$ref: '#/components/schemas/Dog'}]
      discriminator: {propertyName: kind, mapping: {c: Cat}, defaultMapping: Other}
    Other: {required: [id]}
`

func randomSchema(r *rand.Rand, depth int) string {
	if depth > 0 && r.IntN(3) > 0 {
		return fmt.Sprintf(pick(r,
			`{type: object, required: [id, a], properties: {id: {readOnly: true}, a: %s}}`,
			`{allOf: [{$ref: '#/components/schemas/Base'}, {required: [id]}], properties: {a: %s}}`,
			`{type: array, minLength: 2, items: %s}`,
			`{nullable: true, anyOf: [%s]}`,
			`{patternProperties: {a: %s}}`,
		), randomSchema(r, depth-1))
	}
	return pick(r, `{type: integer, format: int32}`, `{type: string, enum: [x], nullable: true}`, `{minimum: 1, exclusiveMinimum: true}`,
		`{$ref: '#/components/schemas/Pet'}`, `{$ref: '#/components/schemas/Dog', required: [a]}`, `{type: boolean}`)
}

func randomJSON(r *rand.Rand, depth int) string {
	if depth > 0 && r.IntN(3) > 0 {
		return fmt.Sprintf(pick(r, `{"a":%s}`, `{"id":1,"a":%s}`, `{"kind":"c","a":%s}`, `{"kind":"Dog","a":%s}`, `[%s]`), randomJSON(r, depth-1))
	}
	return pick(r, `1`, `2`, `4294967296`, `"x"`, `null`, `true`, `{}`)
}

func randomOperation(r *rand.Rand) string {
	parameter := pick(r,
		`name: p, in: query`, `name: p, in: query, allowEmptyValue: true`, `name: p, in: query, explode: false`, `name: p, in: query, style: deepObject`,
		`name: p, in: query, style: pipeDelimited`, `name: P, in: header`, `name: Accept, in: header`, `name: itemId, in: path`,
	)
	types := pick(r, `application/json: &m {schema: %s}`, `application/json: &m {schema: %s}, application/a+json: *m`, `application/a+json: {schema: %s}`)
	return fmt.Sprintf(`{parameters: [{%s, required: %t, schema: %s}], requestBody: {required: %t, content: {`+types+`}}}`,
		parameter, r.IntN(4) == 0, randomSchema(r, r.IntN(3)), r.IntN(2) == 0, randomSchema(r, 2))
}

func randomRequest(r *rand.Rand) pdktest.Request {
	text := func() string { return pick(r, "", "1", "2", "2", "x", "true", "2,2", "2|2", "a,2", "4294967296") }
	q := pdktest.Request{Method: "POST", Path: "/items/" + pick(r, "2", "2", "x", "a,2"), Chunked: r.IntN(2) == 0}
	if r.IntN(2) == 0 {
		q.Path += "?" + pick(r, "p", "p", "a", "p[a]", "p[a][]", "p[a][0]", "p[0][a]") + "=" + url.QueryEscape(text())
	}
	if r.IntN(2) == 0 {
		q.Header = append(q.Header, [2]string{pick(r, "P", "Accept"), text()})
	}
	if r.IntN(5) > 0 {
		contentType := pick(r, "application/json", "application/json; charset=utf-8", "application/a+json", "text/plain")
		q.Header = append(q.Header, [2]string{"Content-Type", contentType})
	}
	if r.IntN(4) > 0 {
		q.Body = randomJSON(r, 2)
	}
	return q
}

// Unless the import warns, its request-validator admits exactly the requests that oas-validation admits.
func TestValidatorsDecideAlike(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	decisions := map[bool]int{}

	for range 80 {
		document := fmt.Sprintf("openapi: %s\nx-kong-plugin-request-validator: {}\npaths: {'/items/{itemId}': {post: %s}}%s",
			pick(r, "3.0.3", "3.1.0", "3.2.0"), randomOperation(r), lawSchemas)
		config, warnings := imported(t, document, Options{Validate: true})
		if warnings != nil {
			t.Fatalf("%s\ngot the warnings %q, want none", document, warnings)
		}

		route := config.Get("services.0.routes.0")
		path := regexp.MustCompile(strings.TrimPrefix(route.Get("paths.0").Str, "~"))
		reference := pdktest.Build(t, optionsOf(config.Get(`services.0.plugins.#(name=="oas-validation")`)))
		validator := pdktest.Build(t, optionsOf(route.Get("plugins.0")))
		access := validator.Phases.Access
		validator.Phases.Access = func(x *pdk.Exchange) error {
			x.Captures = pdk.Captures{Names: path.SubexpNames(), Values: path.FindStringSubmatch(x.Request.Path)}
			return access(x)
		}

		for range 100 {
			q := randomRequest(r)
			want := reference.Do(q).Called
			if got := validator.Do(q); got.Called != want {
				t.Fatalf("%s\n%+v\nrequest-validator admits = %t (%s), oas-validation admits = %t", document, q, got.Called, got.Body, want)
			}
			decisions[want]++
		}
	}

	if min(decisions[true], decisions[false]) < 500 {
		t.Errorf("%d requests were admitted and %d refused, want at least 500 of each", decisions[true], decisions[false])
	}
}

func TestValidatorConfig(t *testing.T) {
	t.Parallel()
	const parameter = `parameters: [{name: p, in: query, schema: {type: integer}}]`

	for _, tt := range []struct{ operation, want string }{
		{`parameters: [{name: c, in: cookie}]`, `does not check the cookie "c"`},
		{`parameters: [{name: q, in: querystring, content: {application/json: {}}}]`, `does not check the querystring "q"`},
		{`parameters: [{name: j, in: query, content: {application/json: {schema: {}}}}]`, `does not check the value of the parameter "j"`},
		{`parameters: [{name: itemId, in: path, style: matrix, schema: {}}]`, `does not check the value of the parameter "itemId"`},
		{`requestBody: {content: {multipart/form-data: {schema: {}}}}`, "does not check multipart/form-data bodies"},
		{`requestBody: {content: {text/json: {schema: {}}}}`, "does not check text/json bodies"},
		{`requestBody: {content: {'*/*': {schema: {type: object}}}}`, `"body_schema":"{\"type\":\"object\"}"`},
		{`requestBody: {content: {application/jsonl: {itemSchema: {}}}}`, "does not check the items of application/jsonl bodies"},
		{`requestBody: {required: true, content: {image/png: {}}}`, "that a required image/png body is present"},
		{`requestBody: {content: {application/a+json: {schema: {type: object}}, application/json: {}}}`, "against the schema of application/a+json"},
		{`requestBody: {content: {application/json: {$ref: '#/components/mediaTypes/example'}}}`, `"body_schema":"{\"const\":1}"`},
		{parameter, `"schema":"{\"type\":\"integer\"}","style":"form"}],"version":"draft202012"`},
		{parameter + `, x-kong-plugin-request-validator: {config: {body_schema: '[]'}}`, `2020-12/schema\",\"type\":\"integer\"}","style":"form"}]}`},
	} {
		document := "openapi: 3.2.0\nx-kong-plugin-request-validator: {}\ncomponents: {mediaTypes: {example: {schema: {const: 1}}}}\n" +
			"paths: {'/{itemId}': {post: {" + tt.operation + "}}}"
		if got := convert(document, Options{}); !strings.Contains(got, tt.want) {
			t.Errorf("convert(%q) = %s\nwant it to contain %s", tt.operation, got, tt.want)
		}
	}
}

// Bundlers refer to the first copy of a schema, wherever that is.
func TestValidatorFollowsReferencesIntoResponses(t *testing.T) {
	t.Parallel()
	config, _ := imported(t, `{"openapi":"3.0.3","x-kong-plugin-request-validator":{},
		"paths":{"/a":{"put":{"requestBody":{"content":{"application/json":{"schema":{"$ref":"#/components/responses/R/content/application~1json/schema"}}}}}}},
		"components":{"schemas":{"N":{"type":"integer","nullable":true}},"responses":{"R":{"content":{"application/json":{"schema":
			{"required":["n"],"properties":{"n":{"$ref":"#/components/schemas/N"}}}}}}}}}`, Options{})

	validator := pdktest.Build(t, optionsOf(config.Get("services.0.routes.0.plugins.0")))
	for body, want := range map[string]bool{`{"n":1}`: true, `{"n":null}`: true, `{"n":"x"}`: false, `{}`: false} {
		request := pdktest.Request{Method: "PUT", Path: "/a", Header: [][2]string{{"Content-Type", "application/json"}}, Body: body}
		if got := validator.Do(request).Called; got != want {
			t.Errorf("%s is admitted: %v, want %v", body, got, want)
		}
	}
}
