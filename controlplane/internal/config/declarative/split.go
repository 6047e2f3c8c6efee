package declarative

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
	"github.com/sluice-gateway/sluice/shared/base/bom"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// smallDocument and smallEntity are the sizes in bytes up to which a document or an entity is parsed at
// once. Larger text is split into entities as it is read, so that it is never fully decoded in memory.
// Tests lower both.
var (
	smallDocument int64 = 1 << 20
	smallEntity         = 32 << 10
)

// maxSplitDepth is how deep lists are split: services, their routes, and the routes' plugins.
const maxSplitDepth = 3

var (
	errNoObject       = parseError{errors.New("expected an object")}
	errSecondDocument = errors.New("found a second YAML document: merge the documents into one")
)

// parseError is an error in the document itself. Any other error comes from its reader.
type parseError struct{ error }

func (e parseError) Unwrap() error { return e.error }

// splitter reads one document into an object in which long lists of entities are *spooledList values.
type splitter struct {
	source *documentSource
	// isKind reports whether a key names a list of entities.
	isKind func(name string) bool
	codec  *spool.Codec
	// onLarge is called when the document turns out to be large.
	onLarge func()
	// verbatim allows text that looks like a decK template.
	verbatim bool
	// kindsUnknown means that any list at the top level may be one of entities, whatever isKind says.
	kindsUnknown bool
}

// splitsList reports whether the list under a key is read one element at a time.
func (sp *splitter) splitsList(name string, depth int) bool {
	if sp.kindsUnknown && depth == 0 {
		return !strings.HasPrefix(name, "_")
	}
	return depth < maxSplitDepth && sp.isKind(name)
}

func (sp *splitter) read() (schema.Object, error) {
	var templates templateFinder
	top, err := sp.readText(io.TeeReader(bom.NewReader(sp.source), &templates))

	// Clients that send JSON put the document's text below "config".
	if text, ok := top["config"].(string); ok && err == nil && top["_format_version"] == nil {
		for _, name := range sortedKeys(top) {
			if !slices.Contains([]string{"config", "check_hash", "flatten_errors", "type"}, name) {
				return nil, parseError{fmt.Errorf("unexpected field %q beside config: flags such as dry_run and merge belong in the query", name)}
			}
		}
		sp.source.r = strings.NewReader(text)
		sp.source.bytes = 0
		sp.source.isYAML = false
		templates = templateFinder{}
		top, err = sp.readText(io.TeeReader(bom.NewReader(sp.source), &templates))
	}

	// Report a decK template in preference to a syntax error, because it probably caused that error.
	isReadError := err != nil && !errors.As(err, new(parseError))
	if found := templates.err(); found != nil && !sp.verbatim && !isReadError {
		return nil, found
	}
	return top, err
}

func (sp *splitter) readText(r io.Reader) (schema.Object, error) {
	in := &bufferingReader{r: r}
	n, err := io.Copy(io.Discard, io.LimitReader(in, smallDocument))
	if err != nil {
		return nil, err
	}
	if n < smallDocument && in.fitsPiece() {
		return sp.parse(in.text)
	}

	sp.source.large = true
	sp.onLarge()
	split := sp.readYAML
	isJSON := looksLikeJSON(in.text)
	if isJSON {
		split = sp.readJSON
	}
	top, err := split(io.MultiReader(bytes.NewReader(in.text), in))
	if !errors.As(err, new(parseError)) || errors.As(err, new(limitError)) {
		return top, err
	}
	sp.source.repeated = nil

	// Some valid YAML cannot be split by lines, such as a quoted string that continues at the margin.
	if _, err := io.Copy(io.Discard, io.LimitReader(in, maxPieceBytes)); err != nil {
		return nil, err
	}
	switch {
	case in.fitsPiece() && !jsontext.Value(in.text).IsValid():
		return sp.parse(in.text)
	case !in.fitsPiece() && isJSON:
		return nil, parseError{fmt.Errorf("%w (a document in braces is read only as JSON if it exceeds %d MiB or %d nodes; "+
			"write YAML of that size with block lists)", err, maxPieceBytes>>20, maxPieceValues)}
	}
	return nil, err
}

// parse reads a document as one piece. JSON is tried first because it is many times faster.
func (sp *splitter) parse(text []byte) (schema.Object, error) {
	if looksLikeJSON(text) && utf8.Valid(text) {
		switch o, err := schema.DecodeObject(text); {
		case err == nil:
			sp.source.noteRepeatedIn(text, nil)
			return o, nil
		case errors.Is(err, schema.ErrTooDeep):
			return nil, errJSONTooDeep
		}
	}
	v, err := newYAMLParser(sp.source).parse(text, 1)
	if err != nil {
		return nil, err
	}
	o, ok := v.(schema.Object)
	if !ok {
		return nil, errNoObject
	}
	return o, nil
}

func looksLikeJSON(text []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) }

// bufferingReader keeps a copy of its input for as long as the input is small enough to parse at once.
type bufferingReader struct {
	r            io.Reader
	text         []byte
	bytes, nodes int
}

func (r *bufferingReader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	r.bytes += n
	if int64(r.bytes) <= smallDocument || r.fitsPiece() {
		r.nodes += estimateNodes(p[:n])
		r.text = append(r.text, p[:n]...)
	} else {
		r.text = nil
	}
	return n, err
}

func (r *bufferingReader) fitsPiece() bool {
	return r.bytes <= maxPieceBytes && r.nodes <= maxPieceValues
}
