package declarative

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Recorder keeps the start of a document that is written to it, to find the lines of its errors.
type Recorder struct{ text []byte }

func (r *Recorder) Write(p []byte) (int, error) {
	if len(r.text) < maxLocatedBytes {
		r.text = append(r.text, p...)
	}
	return len(p), nil
}

// Locate returns Error.Lines with "line N: " before those about the document's first 4 MiB.
func (r *Recorder) Locate(messages []string) []string {
	located := slices.Clone(messages)
	for i, line := range r.findLines(messages) {
		if line > 0 {
			located[i] = fmt.Sprintf("line %d: %s", line, messages[i])
		}
	}
	return located
}

func (r *Recorder) findLines(messages []string) []int {
	if len(messages) == 1 && strings.HasPrefix(messages[0], syntaxErrorLine) {
		return nil // it has its line, and the text may be beyond the parser's limits
	}
	if len(r.text) >= maxLocatedBytes || estimateNodes(r.text) > maxPieceValues {
		return findLines(bytes.NewReader(r.text), messages)
	}

	whole := sourceFile{rendering: rendering{text: r.text}}
	lines := make([]int, len(messages))
	for i, message := range messages {
		entry, below, ok := pathOfMessage(message)
		if !ok || !whole.has(entry.key) {
			continue
		}
		if entry.index > 0 {
			below = slices.Insert(below, 0, strconv.Itoa(entry.index))
		}
		lines[i] = whole.line(slices.Insert(below, 0, entry.key))
	}
	return lines
}
