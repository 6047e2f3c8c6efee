package admin_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

// TestOpenAPI checks that the document is complete. The end-to-end tests validate it and compare real
// calls with it.
func TestOpenAPI(t *testing.T) {
	s := newServer(t, nil)
	first := s.do("GET", "/openapi.json", nil, "").wantStatus(200)
	if again := s.do("GET", "/openapi.json", headers{"If-None-Match": first.header.Get("ETag")}, ""); again.status != 304 {
		t.Errorf("the description asked for again: %d", again.status)
	}

	var document map[string]any
	first.decode(&document)
	var endpoints struct{ Data []string }
	s.do("GET", "/endpoints", nil, "").wantStatus(200).decode(&endpoints)

	paths, _ := document["paths"].(map[string]any)
	ids := map[string]bool{}
	for _, path := range endpoints.Data {
		item, _ := paths[path].(map[string]any)
		if item == nil {
			t.Errorf("%s is not described", path)
			continue
		}

		allowed := s.do("OPTIONS", strings.NewReplacer("{", "", "}", "").Replace(path), nil, "").wantStatus(204).header.Get("Allow")
		for method := range strings.SplitSeq(allowed, ", ") {
			if method == "HEAD" || method == "OPTIONS" {
				continue
			}
			operation, _ := item[strings.ToLower(method)].(map[string]any)
			id, _ := operation["operationId"].(string)
			summary, _ := operation["summary"].(string)
			if id == "" || ids[id] || summary == "" || operation["responses"] == nil {
				t.Errorf("%s %s is described as %v", method, path, operation)
			}
			ids[id] = true
		}

		parameters, _ := item["parameters"].([]any)
		if want := strings.Count(path, "{"); len(parameters) != want {
			t.Errorf("%s has %d parameters in its path, want %d", path, len(parameters), want)
		}
	}
	checkRefs(t, document, document)

	components, _ := document["components"].(map[string]any)
	schemas, _ := components["schemas"].(map[string]any)
	for _, name := range []string{
		"error", "services", "services.new", "services.change",
		"plugins.rate-limiting", "plugins.rate-limiting.new", "plugins.change", "vaults.env", "keyauth_credentials",
	} {
		if schemas[name] == nil {
			t.Errorf("there is no schema %s", name)
		}
	}

	text, err := json.Marshal(schemas["plugins.rate-limiting.new"])
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{`"const":"rate-limiting"`, `"x-default":true`, `"redis_host":{"deprecated":true`} {
		if !strings.Contains(string(text), part) {
			t.Errorf("the schema of rate-limiting does not have %s: %s", part, text)
		}
	}

	s.do("POST", "/openapi.json", nil, "").wantStatus(405)
}

// checkRefs checks that all references in a document resolve.
func checkRefs(t *testing.T, document map[string]any, v any) {
	t.Helper()
	switch v := v.(type) {
	case []any:
		for _, e := range v {
			checkRefs(t, document, e)
		}
	case map[string]any:
		for name, e := range v {
			ref, ok := e.(string)
			if name != "$ref" || !ok {
				checkRefs(t, document, e)
				continue
			}
			var at any = document
			for part := range strings.SplitSeq(strings.TrimPrefix(ref, "#/"), "/") {
				o, _ := at.(map[string]any)
				at = o[part]
			}
			if at == nil {
				t.Errorf("%s leads nowhere", ref)
			}
		}
	}
}

// Every plugin's example is a valid body by the document, and its response is checked like all others.
func TestOpenAPIDescribesEveryPlugin(t *testing.T) {
	var kinds *entity.Kinds
	s := newServer(t, func(o *admin.Options) { kinds = o.Kinds })
	manifests, err := plugintest.Load()
	if err != nil {
		t.Fatal(err)
	}
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(s.do("GET", "/openapi.json", nil, "").body))
	if err != nil {
		t.Fatal(err)
	}
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("openapi.json", document); err != nil {
		t.Fatal(err)
	}

	for name, m := range manifests {
		body := fmt.Sprintf(`{"name":%q,"config":%s}`, name, cmp.Or(string(m.Example), "{}"))
		if r := s.do("POST", "/plugins", headers{"Content-Type": "application/json"}, body); r.status != 201 {
			t.Logf("the example of %s needs more than a config: %s", name, r.body)
		}

		input, err := compiler.Compile("openapi.json#/components/schemas/plugins." + name + ".new")
		if err != nil {
			t.Fatal(err)
		}
		value, err := jsonschema.UnmarshalJSON(strings.NewReader(body))
		if err == nil {
			err = input.Validate(value)
		}
		if err != nil {
			t.Errorf("the document refuses the example of %s: %v", name, err)
		}
	}

	// Some roles get the plugins with their secrets masked.
	var page struct{ Data []map[string]any }
	s.do("GET", "/plugins?size=1000", nil, "").wantStatus(200).decode(&page)
	for _, plugin := range page.Data {
		masked, _ := audit.Mask(kinds, "plugins", plugin)
		body, err := json.Marshal(masked)
		if err != nil {
			t.Fatal(err)
		}
		request := httptest.NewRequestWithContext(t.Context(), "GET", "/plugins/id", nil)
		s.checkResponse(&http.Response{Request: request, StatusCode: 200, Header: http.Header{"Content-Type": {"application/json"}}}, body)
	}
}
