package openapitest_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit/openapitest"
)

const document = `{
"paths": {
  "/things/all": {"get": {"responses": {"204": {}}}},
  "/things/{id}": {"put": {
    "x-dry-run-response": {"type": "integer"},
    "responses": {
      "200": {"content": {"application/json": {"schema": {
        "oneOf": [], "discriminator": {"propertyName": "kind", "mapping": {"a": "#/components/a", "b": "#/components/b"}}}}}},
      "default": {"content": {"application/json": {"schema": {"required": ["message"]}}}}}}}
},
"components": {
  "a": {"type": "object", "additionalProperties": false, "required": ["n"], "properties": {
    "kind": {"const": "a"}, "n": {"type": ["integer", "null"]},
    "list": {"items": {"anyOf": [{"enum": ["x"]}, {"type": "object", "additionalProperties": {"type": "boolean"}}]}}}},
  "b": {"minProperties": 1}
}}`

func TestCheck(t *testing.T) {
	d, err := openapitest.Parse([]byte(document))
	if err != nil {
		t.Fatal(err)
	}

	for _, tt := range []struct {
		request    string
		status     int
		body, want string
	}{
		{"PUT /things/1", 200, `{"kind":"a","n":null,"list":["x",{"k":true}]}`, ""},
		{"PUT /things/1", 200, `{"kind":"custom"}`, ""},
		{"PUT /things/1?dry_run=1", 200, `1`, ""},
		{"GET /things/all", 204, ``, ""},
		{"GET /other", 200, `1`, ""},
		{"PUT /things/1", 200, `{}`, `"kind" is missing`},
		{"PUT /team/things/1/", 200, `{"kind":"a"}`, "body(a).n is missing"},
		{"PUT /things/1", 200, `{"kind":"a","n":1.5}`, "body(a).n: got 1.5"},
		{"PUT /things/1", 200, `{"kind":"a","n":1,"more":1}`, "body(a).more is not described"},
		{"PUT /things/1", 200, `{"kind":"a","n":1,"list":["x","y"]}`, "list[1]: got y"},
		{"PUT /things/1", 200, `{"kind":"a","n":1,"list":[{"k":1}]}`, "list[0].k: got 1"},
		{"PUT /things/1", 200, `{"kind":"b"}`, `keyword "minProperties"`},
		{"PUT /things/1?dry_run=1", 200, `"1"`, "want type integer"},
		{"PUT /things/1", 201, `{}`, "no status 201"},
		{"PUT /things/1", 404, `{}`, "body.message is missing"},
		{"GET /things/all", 204, `{}`, "no media type"},
	} {
		method, path, _ := strings.Cut(tt.request, " ")
		r := httptest.NewRequestWithContext(t.Context(), method, path, nil)
		err := d.Check(r, tt.status, http.Header{"Content-Type": {"application/json; charset=utf-8"}}, []byte(tt.body))
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("Check(%s, %d, %s) = %v, want %q", tt.request, tt.status, tt.body, err, tt.want)
		}
	}
}
