package oasvalidation

import "github.com/sluice-gateway/sluice/shared/pdk/validation"

// Decode reads a document in JSON or YAML as the plugin does: within its limits, and without references to
// files or URLs. Numbers are json.Number. The result is nil if the document is not an object.
func Decode(text []byte) (map[string]any, error) {
	text, err := specJSON(string(text), false)
	if err != nil {
		return nil, err
	}
	decoded, err := validation.DecodeJSON(text)
	if err != nil {
		return nil, err
	}
	return asObject(decoded), checkReferences(decoded)
}
