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

// WriteYAML writes an object as a dump does.
func WriteYAML(o schema.Object) (string, error) {
	w := yamlWriter{hasBlocks: true}
	err := w.writeMapping(o, 0)
	return string(w.b), err
}

// FindLines finds the lines of messages in a large text.
var FindLines = findLines
