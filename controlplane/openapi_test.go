package controlplane

import (
	"encoding/json"
	"strings"
	"testing"
)

// apiDocument is the part of the OpenAPI document that these tests read.
type apiDocument struct {
	Paths map[string]map[string]json.RawMessage
}

type apiOperation struct {
	Responses map[string]struct {
		Content map[string]struct{ Schema map[string]any }
	}
}

func TestOpenAPIDocument(t *testing.T) {
	t.Parallel()
	w := openCostWalk(t)
	var document apiDocument
	w.must(json.Unmarshal(w.prepare("GET /openapi.json").Body.Bytes(), &document))

	for path, item := range document.Paths {
		delete(item, "parameters")
		for method, text := range item {
			var operation apiOperation
			w.must(json.Unmarshal(text, &operation))

			for status, response := range operation.Responses {
				if body, isJSON := response.Content["application/json"]; isJSON && len(body.Schema) == 0 {
					t.Errorf("response %s of %s %s has no type: add the endpoint to the Operations of its package, or set its plugin's Responses",
						status, strings.ToUpper(method), path)
				}
			}
		}
	}
}
