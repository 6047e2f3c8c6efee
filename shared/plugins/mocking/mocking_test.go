package mocking_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/mocking"
)

const mockSpec = `openapi: 3.0.3
servers: [{url: /v1}]
paths:
  /pets/{id}:
    get:
      responses:
        204: {}
        4XX: {$ref: "#/components/responses/400"}
        200:
          content:
            application/atom+xml: {example: <pet/>}
            application/json: {examples: {b: {$ref: "#/components/examples/b"}, a: {value: []}}}
  /made:
    get: {responses: {default: {content: {"*/*": {schema: {$ref: "#/components/schemas/Pet"}}}}}}
  /huge:
    get: {responses: {200: {content: {application/json: {schema: {minItems: 1e30, items: {minItems: 1e9, items: {type: string, minLength: 9999}}}}}}}}
components:
  examples: {b: {value: {id: 9007199254740993}}}
  responses: {400: {content: {application/json: {example: '{"bad":1}'}}}}
  schemas:
    Pet:
      allOf: [{example: {name: Rex}}]
      properties:
        age: {type: integer, minimum: 3, exclusiveMinimum: true}
        born: {type: string, format: date}
        debt: {type: number, maximum: -7, multipleOf: 5}
        kind: {oneOf: [{enum: [dog]}]}
        secret: {type: string, writeOnly: true}
        young: {items: {$ref: "#/components/schemas/Pet"}}
`

const mockSwagger = `swagger: "2.0"
basePath: /v2
paths: {/a: {get: {responses: {201: {schema: {$ref: "#/definitions/A"}, examples: {text/plain: hello}}}}}}
definitions: {A: {type: string, maxLength: 3}}
`

func mockOptions(spec, more string) pdktest.Options {
	return pdktest.Options{Plugin: mocking.Plugin, Config: fmt.Sprintf(`{"api_specification":%q%s}`, spec, more)}
}

func TestMockResponses(t *testing.T) {
	const base = `,"include_base_path":true`

	for _, c := range []struct {
		spec, config string
		request      pdktest.Request
		want         string
	}{
		{mockSpec, "", get("/pets/1"), "200 application/json []"},
		{mockSpec, "", get("/v1/pets/1"), "404"},
		{mockSpec, base, get("/v1/pets/1"), "200"},
		{mockSpec, base + `,"custom_base_path":"/x"`, get("/x/pets/1"), "200"},
		{mockSpec, "", get("/pets/1", "Accept", "application/json;q=0.5, application/*"), "200 application/atom+xml <pet/>"},
		{mockSpec, "", get("/pets/1", "Accept", "image/png"), "404"},
		{mockSpec, "", get("/pets/1", "X-Kong-Mocking-Example-Id", "b"), `200 application/json {"id":9007199254740993}`},
		{mockSpec, "", get("/pets/1", "X-Kong-Mocking-Example-Id", "c"), "400"},
		{mockSpec, "", get("/pets/1", "X-Kong-Mocking-Status-Code", "418"), `418 application/json {"bad":1}`},
		{mockSpec, "", get("/pets/1", "X-Kong-Mocking-Status-Code", "500"), "400"},
		{mockSpec, "", get("/made", "X-Kong-Mocking-Status-Code", "101"), "400"},
		{mockSpec, "", get("/pets/1", "X-Kong-Mocking-Delay", "10001"), "400"},
		{mockSpec, "", get("/pets/1", "X-Kong-Mocking-Delay", "NaN"), "400"},
		{mockSpec, `,"included_status_codes":[204]`, get("/pets/1"), "204"},
		{mockSpec, `,"included_status_codes":[429]`, get("/pets/1"), "429"},
		{mockSpec, `,"included_status_codes":[500]`, get("/pets/1"), "404"},
		{mockSpec, "", get("/made"), `200 application/json {"age":4,"born":"2024-01-01","debt":-10,"kind":"dog","name":"Rex","young":[]}`},
		{mockSpec, "", get("/huge"), `200 application/json [["string`},
		{mockSwagger, base, get("/v2/a"), `201 application/json "str"`},
		{mockSwagger, "", get("/a", "Accept", "text/*"), "201 text/plain hello"},
	} {
		r := pdktest.Build(t, mockOptions(c.spec, c.config)).Do(c.request)
		got := fmt.Sprintf("%d %s %s", r.Status, r.Get("Content-Type"), r.Body)
		if r.Called || !strings.HasPrefix(got, c.want) || len(r.Body) > 1<<20 {
			t.Errorf("%s %v %s: got %.200s, want %s", c.request.Path, c.request.Header, c.config, got, c.want)
		}
	}
}

func TestMockRandomnessAndDelay(t *testing.T) {
	p := pdktest.Build(t, mockOptions(mockSpec, `,"random_examples":true,"random_status_code":true,"random_delay":true,"min_delay_time":2,"max_delay_time":3`))
	synctest.Test(t, func(t *testing.T) {
		bodies := map[string]bool{}
		for range 300 {
			start := time.Now()
			bodies[p.Do(get("/pets/1")).Body] = true
			if delay := time.Since(start); delay < 2*time.Second || delay > 3*time.Second {
				t.Fatalf("delay = %v, want 2s to 3s", delay)
			}
		}
		if len(bodies) != 4 {
			t.Errorf("bodies = %v, want all four", bodies)
		}
		start := time.Now()
		p.Do(get("/pets/1", "X-Kong-Mocking-Delay", "50"))
		if delay := time.Since(start); delay != 50*time.Millisecond {
			t.Errorf("delay = %v, want 50ms", delay)
		}
	})
}

func TestMockWithMissingSchema(t *testing.T) {
	p := pdktest.Build(t, mockOptions(`openapi: 3.0.2
paths:
  /example: {get: {responses: {200: {content: {application/json: {schema: {$ref: "#/components/schemas/Pet"}, example: [1]}}}}}}
  /generated: {get: {responses: {200: {content: {application/json: {schema: {items: {$ref: "#/components/schemas/Pet"}}}}}}}}
`, ""))
	if r := p.Do(get("/example")); r.Status != 200 {
		t.Errorf("with an example: got %d %s, want 200", r.Status, r.Body)
	}
	if r := p.Do(get("/generated")); r.Called || r.Status != 500 || !strings.Contains(r.Body, "Pet") {
		t.Errorf("without an example: got %d %s, want a 500 that names Pet", r.Status, r.Body)
	}
}

func TestMockRefusedConfigs(t *testing.T) {
	for want, o := range map[string]pdktest.Options{
		"api_specification_filename": mockOptions(mockSpec, `,"api_specification_filename":"a.yaml"`),
		"min_delay_time":             mockOptions(mockSpec, `,"random_delay":true,"min_delay_time":2`),
		"expected an OpenAPI":        mockOptions("a: b", ""),
		"examples/c":                 mockOptions(strings.ReplaceAll(mockSpec, "examples/b", "examples/c"), ""),
	} {
		if _, err := pdktest.TryBuild(t, o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func get(path string, header ...string) pdktest.Request {
	r := pdktest.Request{Path: path}
	if header != nil {
		r.Header = [][2]string{[2]string(header)}
	}
	return r
}
