package declarative

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Limits of a document; docs/production/limits.md lists them.
const (
	// MaxEmbedded bounds a document that is sent inside a form field or JSON string, in bytes.
	// Such a document cannot be parsed as it arrives.
	MaxEmbedded = 64 << 20

	// maxPieceBytes and maxPieceValues limit a piece, which is the text that is parsed at once: a whole
	// small document, or one entity of a large one.
	maxPieceBytes  = 16 << 20
	maxPieceValues = 500_000

	// maxMerged limits the mapping entries that YAML merge keys (<<) copy while one piece of a document
	// is parsed.
	maxMerged = 2 * maxPieceValues

	maxListLength = 2_000_000
	maxDepth      = 100

	// Aliases, _plugin_configs and _info repeat parts of a document. The expanded document may reach
	// freeExpansion bytes plus expansionRatio times its original size, where each value counts as
	// valueBytes. It may have freeEntities more entities than its text could hold without repetition.
	freeExpansion  = 32 << 20
	expansionRatio = 32
	valueBytes     = 16
	freeEntities   = 50_000
)

// limitError reports a document that exceeds a limit. After a syntax error, the splitter parses the
// document again without splitting it; after a limitError it does not.
type limitError struct{ error }

func limitErrorf(format string, args ...any) error {
	return parseError{limitError{fmt.Errorf(format, args...)}}
}

var (
	errPieceBytes  = limitErrorf("an entity or value is too large: the limit is %d bytes", maxPieceBytes)
	errPieceValues = limitErrorf("too many values in one entity or YAML block: the limit is %d", maxPieceValues)
	errTooDeep     = limitErrorf("nested too deeply: the limit is %d levels", maxDepth)
	errJSONTooDeep = limitErrorf("nested too deeply: the limit is %d levels", schema.MaxDepth)
	errExpansion   = limitErrorf("too large once aliases, _plugin_configs and _info are expanded: "+
		"the limit is %d MiB plus %d times the size of the document", freeExpansion>>20, expansionRatio)
)

// SizeCheck returns an error for a document that has at least so many entities and bytes, if that is too large.
type SizeCheck func(entities, bytes int) error

type sizeCheckKey struct{}

// WithSizeCheck returns a context under which a document fails with the error of check, before the store is read.
func WithSizeCheck(ctx context.Context, check SizeCheck) context.Context {
	return context.WithValue(ctx, sizeCheckKey{}, check)
}

// isLibraryDepthError reports whether the YAML or JSON library has reached its own, higher limit. Neither exports that error.
func isLibraryDepthError(err error) bool { return strings.Contains(err.Error(), "exceeded max depth") }

// documentSource is a reader that counts the bytes of a document and fails once the request is
// canceled.
type documentSource struct {
	ctx   context.Context //nolint:containedctx // Read takes no context
	r     io.Reader
	bytes int
	// large is set once the document is too large to parse at once.
	large bool
	// isYAML is set if the document was written in YAML, and not in JSON.
	isYAML bool
	// repeated is the path of the first key that a JSON object has with two values, or nil.
	repeated docPath
}

func (s *documentSource) Read(p []byte) (int, error) {
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := s.r.Read(p)
	s.bytes += n
	return n, err
}

// maxExpandedBytes returns the size in bytes to which the text read so far may expand.
func (s *documentSource) maxExpandedBytes() int { return freeExpansion + expansionRatio*s.bytes }

// valueSize counts the values and text bytes of a decoded value. Shared parts count each time they
// occur.
type valueSize struct{ values, text int }

func (s *valueSize) expandedBytes() int { return s.values*valueBytes + s.text }

// add counts v recursively. It returns an error if v is nested too deeply or the totals exceed
// maxPieceValues or maxPieceBytes.
func (s *valueSize) add(v any, depth int) error {
	s.values++
	if depth > schema.MaxDepth {
		return errJSONTooDeep
	}

	switch v := v.(type) {
	case string:
		s.text += len(v)
	case []any:
		for _, e := range v {
			if err := s.add(e, depth+1); err != nil {
				return err
			}
		}
	case schema.Object:
		for name, e := range v {
			s.text += len(name)
			if err := s.add(e, depth+1); err != nil {
				return err
			}
		}
	}

	switch {
	case s.values > maxPieceValues:
		return errPieceValues
	case s.text > maxPieceBytes:
		return errPieceBytes
	}
	return nil
}

// flowTokenWeight is the number of nodes that estimateNodes counts for a comma or bracket. It is above
// 1 because the YAML library may queue all tokens of a flow collection before it builds the nodes.
const flowTokenWeight = 3

// estimateNodes estimates the number of nodes in a YAML or JSON text from its punctuation. The estimate
// bounds memory: the YAML library allocates about 200 bytes per node and has no limit of its own.
func estimateNodes(text []byte) (n int) {
	for i, c := range text {
		switch c {
		case ',', '[', '{':
			n += flowTokenWeight
		case '\n':
			n++
		case ':', '-', '?':
			if i+1 == len(text) || text[i+1] <= ' ' || text[i+1] >= 0x80 {
				n++
			}
		}
	}
	return n
}
