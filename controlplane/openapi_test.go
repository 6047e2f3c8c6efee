package controlplane

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// apiDocument is the part of the OpenAPI document that these tests read.
type apiDocument struct {
	Paths      map[string]map[string]json.RawMessage
	Components struct{ Schemas map[string]any }
}

type apiOperation struct {
	OperationID string
	Responses   map[string]struct {
		Content map[string]struct{ Schema map[string]any }
	}
}

func TestOpenAPIDocument(t *testing.T) {
	t.Parallel()
	w := openCostWalk(t)
	var document apiDocument
	w.must(json.Unmarshal(w.prepare("GET /openapi.json").Body.Bytes(), &document))

	names := map[string]bool{}
	for name := range document.Components.Schemas {
		names["schema "+name] = true
	}

	for path, item := range document.Paths {
		delete(item, "parameters")
		for method, text := range item {
			var operation apiOperation
			w.must(json.Unmarshal(text, &operation))
			names["operation "+operation.OperationID] = true

			for status, response := range operation.Responses {
				if body, isJSON := response.Content["application/json"]; isJSON && len(body.Schema) == 0 {
					t.Errorf("response %s of %s %s has no type: add the endpoint to the Operations of its package, or set its plugin's Responses",
						status, strings.ToUpper(method), path)
				}
			}
		}
	}

	// Generated clients have these names.
	released, err := os.ReadFile("testdata/openapi-0.8.0.txt")
	w.must(err)
	for line := range strings.Lines(string(released)) {
		if name := strings.TrimSpace(line); !names[name] {
			t.Errorf("the %s of release 0.8.0 is gone", name)
		}
	}
}
