package declarative

import (
	"context"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// ForceSplit makes every document count as large until the test ends.
func ForceSplit(t *testing.T) {
	t.Helper()
	document, entity := smallDocument, smallEntity
	smallDocument, smallEntity = 1, 1
	t.Cleanup(func() { smallDocument, smallEntity = document, entity })
}

// Export returns what WriteExport writes.
func (s *Service) Export(ctx context.Context, workspace string) (string, error) {
	var text strings.Builder
	err := s.WriteExport(ctx, &text, workspace)
	return text.String(), err
}

// WriteYAML writes an object as Export does.
func WriteYAML(o schema.Object) (string, error) {
	var w yamlWriter
	err := w.writeMapping(o, 0)
	return string(w.b), err
}

// PlainYAML parses text with the fast path, if it can.
func PlainYAML(text []byte) (any, bool) { return plainYAML(text) }

// LibraryYAML parses text with the YAML library.
func LibraryYAML(text []byte) (any, error) {
	return newYAMLParser(&documentSource{}).parseWithLibrary(text, 1)
}
