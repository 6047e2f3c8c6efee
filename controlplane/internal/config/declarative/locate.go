package declarative

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// sourceFile is one of the files of a document.
type sourceFile struct {
	rendering

	name       string
	unexpanded []byte
	top        schema.Object
	// repeated and isYAML are those of documentSource.
	repeated docPath
	isYAML   bool
	// root is the path of top in the file.
	root []string
	// tree has the line numbers. It is slow to build, so it is nil until a message needs it.
	tree *yaml.Node
}

// rendering is a text with its templates expanded.
type rendering struct {
	text []byte
	// source is the template, and copies are its parts that text contains. Both are empty without templates.
	source string
	copies []copiedText
}

// copiedText holds byte offsets in a template and in its output.
type copiedText struct{ from, to, length int }

// sourceLine converts a line number in the text to one in the template.
func (r *rendering) sourceLine(line int) int {
	if r.source == "" {
		return line
	}
	offset := 0
	for range line - 1 {
		offset += bytes.IndexByte(r.text[offset:], '\n') + 1
	}
	at := 0
	for _, c := range r.copies {
		if c.to <= offset {
			at = c.from + min(offset-c.to, c.length)
		}
	}
	return 1 + strings.Count(r.source[:at], "\n")
}

var (
	syntaxPosition = regexp.MustCompile(`^(?:template on )?(line|byte) (\d+)`)
	// forLineNumbers removes the escapes that only JSON allows, and the line breaks that only YAML counts.
	forLineNumbers = strings.NewReplacer(`\ud`, `\u0`, `\uD`, `\u0`, "\u0085", " ", "\u2028", " ", "\u2029", " ")
	// messagePath matches the list, index, rest of the path and field at the start of one of Error.Lines.
	messagePath = regexp.MustCompile(`^([\w-]+)(?:[.\[](\d+)\]?)?([^\s:]*)(?: "(?:[^"\\]|\\.)*")?: (?:([^\s:]+): |invalid reference '(\w+))?`)
)

// locateSyntaxError makes an error of read start with "file:line".
func (s *sourceFile) locateSyntaxError(err error) error {
	if s.name == "" || errors.As(err, new(*fs.PathError)) {
		return err
	}
	m := syntaxPosition.FindStringSubmatch(err.Error())
	if m == nil || (m[1] == "byte" && s.text == nil) {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	n, _ := strconv.Atoi(m[2])
	if m[1] == "byte" {
		n = 1 + bytes.Count(s.text[:min(n, len(s.text))], []byte("\n"))
	}
	return fmt.Errorf("%s:%d%s", s.name, s.sourceLine(n), strings.TrimPrefix(err.Error(), m[0]))
}

// Invalid returns an error that lists Error.Lines with their files and lines.
func (f *Files) Invalid(lines []string) error {
	errs := make([]error, len(lines))
	for i, line := range lines {
		errs[i] = errors.New(f.Locate(line))
	}
	return errors.Join(errs...)
}

// Locate adds "file:line: " to a message that starts with a path in the document, such as
// `services[2] "orders": port: `, and makes the index count from the start of that file.
func (f *Files) Locate(message string) string {
	entry, below, ok := pathOfMessage(message)
	if !ok {
		return message
	}

	key := entry.key
	index := entry.index
	for _, s := range f.sources {
		v, present := s.top[key]
		if !present {
			continue
		}
		list, _ := v.([]any)
		switch {
		case index == 0:
			return s.position(append([]string{key}, below...)) + ": " + message
		case index <= len(list):
			own := strconv.Itoa(index)
			return s.position(append([]string{key, own}, below...)) + ": " + key + strings.Replace(message[len(key):], strconv.Itoa(entry.index), own, 1)
		default:
			index -= len(list)
		}
	}

	if key == "_format_version" && len(f.sources) > 0 {
		return f.sources[0].name + ":1: " + message
	}
	return message
}

// pathOfMessage returns the path that starts one of Error.Lines, with the field that follows it.
func pathOfMessage(message string) (entry topEntry, below []string, ok bool) {
	m := messagePath.FindStringSubmatch(message)
	if m == nil {
		return entry, nil, false
	}
	index, _ := strconv.Atoi(m[2]) // 0 if there is none
	below = strings.FieldsFunc(m[3]+"."+m[4]+m[5], func(r rune) bool { return strings.ContainsRune(".[]", r) })
	return topEntry{m[1], index}, below, true
}

// Position returns "file:line" for a path in the first file. Indexes count from 1.
func (f *Files) Position(path ...string) string { return f.sources[0].position(path) }

// Embedded returns the document under a key of the first file, for locating its errors.
func (f *Files) Embedded(key string) *Files {
	s := *f.sources[0]
	text, isText := s.top[key].(string)
	s.top, _ = s.top[key].(schema.Object)
	if isText {
		_ = yaml.Unmarshal([]byte(text), &s.top) // a syntax error names no entity
	}
	s.root = []string{key}
	return &Files{sources: []*sourceFile{&s}}
}

// PositionIn is like Files.Position for any text in YAML or JSON.
func PositionIn(name string, text []byte, path []string) string {
	s := sourceFile{name: name, rendering: rendering{text: text}}
	return s.position(path)
}

// position returns "file:line" for as much of a path as the file has. Indexes count from 1.
func (s *sourceFile) position(path []string) string {
	line := s.line(path)
	if line == 0 {
		return s.name
	}
	return fmt.Sprintf("%s:%d", s.name, line)
}

// line is position without the name. It returns 0 for a text that is not YAML.
func (s *sourceFile) line(path []string) int {
	node := s.topNode()
	if node == nil {
		return 0
	}

	line := node.Line
	for _, step := range slices.Concat(s.root, path) {
		start, child := childNode(node, step)
		if child == nil {
			break
		}
		line = start.Line
		node = child
	}
	return s.sourceLine(line)
}

// has reports whether the text has a top-level key.
func (s *sourceFile) has(key string) bool {
	top := s.topNode()
	if top == nil {
		return false
	}
	_, child := childNode(top, key)
	return child != nil
}

// topNode returns nil for a text that is not YAML.
func (s *sourceFile) topNode() *yaml.Node {
	if s.tree == nil {
		s.tree = &yaml.Node{}
		_ = yaml.Unmarshal([]byte(forLineNumbers.Replace(string(s.text))), s.tree) // what is not YAML gets no line
	}
	if len(s.tree.Content) == 0 {
		return nil
	}
	return s.tree.Content[0]
}

// childNode returns a mapping's key and value, or a sequence's element as both, or nils.
func childNode(n *yaml.Node, step string) (start, child *yaml.Node) {
	if n.Alias != nil {
		n = n.Alias
	}
	if n.Style&yaml.LiteralStyle != 0 { // a document in a string, which starts on the next line
		var embedded yaml.Node
		_ = yaml.Unmarshal([]byte(strings.Repeat("\n", n.Line)+n.Value), &embedded) // any other text has no children
		if len(embedded.Content) > 0 {
			n = embedded.Content[0]
		}
	}
	if n.Kind == yaml.SequenceNode {
		if i, _ := strconv.Atoi(step); i >= 1 && i <= len(n.Content) {
			return n.Content[i-1], n.Content[i-1]
		}
		return nil, nil
	}

	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == step {
			return n.Content[i], n.Content[i+1]
		}
	}
	return nil, nil
}
