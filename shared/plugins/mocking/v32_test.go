package mocking_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

func TestOpenAPI32(t *testing.T) {
	for _, c := range []struct{ contentType, media, want string }{
		{"application/json", `{$ref: "/api#/components/mediaTypes/a"}`, `1`},
		{"application/json", `{examples: {a: {dataValue: {$ref: "#/data"}}}}`, `{"$ref":"#/data"}`},
		{"application/json", `{examples: {a: {dataValue: "[1]"}}}`, `"[1]"`},
		{"application/xml", `{examples: {a: {dataValue: {a: 1}, serializedValue: <a>1</a>}}}`, `<a>1</a>`},
		{"application/jsonl", `{examples: {a: {dataValue: [{a: 1}, x]}}}`, "{\"a\":1}\n\"x\"\n"},
		{"application/json-seq", `{schema: {minItems: 2}, itemSchema: {const: 1}}`, "\x1e1\n\x1e1\n"},
		{"text/event-stream", `{itemSchema: {properties: {event: {const: e}, data: {const: "a\nb"}}}}`, "event: e\ndata: a\ndata: b\n\n"},
		{"text/event-stream", `{example: [{data: {a: 1}}]}`, "data: {\"a\":1}\n\n"},
	} {
		spec := "openapi: 3.2.0\n$self: /api\ncomponents: {mediaTypes: {a: {schema: {const: 1}}}}\n" +
			"paths: {/a: {query: &op {responses: {200: {content: {" + c.contentType + ": " + c.media + "}}}}, additionalOperations: {COPY: *op}}}"
		p := pdktest.Build(t, mockOptions(spec, ""))

		for _, method := range []string{"QUERY", "COPY"} {
			if r := p.Do(pdktest.Request{Method: method, Path: "/a"}); r.Body != c.want || r.Get("Content-Type") != c.contentType {
				t.Errorf("%s %s: got %s %q, want %s %q", method, c.media, r.Get("Content-Type"), r.Body, c.contentType, c.want)
			}
		}
	}
}
