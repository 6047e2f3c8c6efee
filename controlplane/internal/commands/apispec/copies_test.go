package apispec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
)

// linkedDocument has one operation for each of n schemas of 1 kB, and each schema leads to all others. top has members of
// the document, and operation those of each operation, with %d for the number of its schema.
func linkedDocument(n int, top, operation string) string {
	var paths, schemas []string
	for i := range n {
		paths = append(paths, fmt.Sprintf("  /p%d: {post: {%s}}\n", i, fmt.Sprintf(operation, i)))
		schemas = append(schemas, fmt.Sprintf("    S%d: {enum: [%s], properties: {next: {$ref: '#/components/schemas/S%d'}}}\n",
			i, strings.Repeat("a", 1000), (i+1)%n))
	}
	return "openapi: 3.0.3\ninfo: {title: a, version: '1'}\n" + top + "\npaths:\n" + strings.Join(paths, "") +
		"components:\n  schemas:\n" + strings.Join(schemas, "")
}

func TestCopiesOfSchemasAreBounded(t *testing.T) {
	t.Parallel()
	const (
		body      = `requestBody: {content: {application/json: {schema: {$ref: '#/components/schemas/S%d'}}}}`
		parameter = `parameters: [{name: p, in: query, style: deepObject, schema: {$ref: '#/components/schemas/S%d'}}]`
	)

	for name, tt := range map[string]struct{ top, operation, refusal string }{
		"bodies":             {"x-kong-plugin-request-validator: {}", body, "oas-validation"},
		"parameters":         {"x-kong-plugin-request-validator: {}", parameter, "oas-validation"},
		"plugin on each":     {"", "x-kong-plugin-oas-validation: {}, " + body, "on the document"},
		"own body schema":    {"x-kong-plugin-request-validator: {config: {body_schema: '{}'}}", body, ""},
		"own parameters":     {"x-kong-plugin-request-validator: {config: {parameter_schema: []}}", parameter, ""},
		"one oas-validation": {"x-kong-plugin-oas-validation: {}", body, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			imported(t, linkedDocument(20, tt.top, tt.operation), Options{})

			document := linkedDocument(100, tt.top, tt.operation)
			config, _, err := Convert([]byte(document), Options{Plugin: plugins.Bundled().ByName, Server: "http://api.test"})
			size := len(embed(config, ""))
			switch {
			case tt.refusal == "" && (err != nil || size > 2*len(document)):
				t.Errorf("got %d bytes for %d and the error %v, want at most twice as many", size, len(document), err)
			case tt.refusal != "" && (err == nil || !strings.Contains(err.Error(), tt.refusal)):
				t.Errorf("got %d bytes for %d and the error %v, want one that says %q", size, len(document), err, tt.refusal)
			}
		})
	}
}
