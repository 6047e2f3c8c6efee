package declarative

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"maps"
	"regexp"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// A large YAML document is split into pieces by indentation alone, and the pieces are parsed in order.
// A split inside a quoted string or flow collection causes a syntax error; splitter.readText then
// parses the document whole.

var (
	listKeyLine = regexp.MustCompile(`^(?:(\w+)|"(\w+)"|'(\w+)'):(?:[ \t]+(?:#.*)?)?$`)
	blockEntity = regexp.MustCompile(`^ *-\s+["']?[\w<]+["']?:\s`)
)

func (sp *splitter) readYAML(r io.Reader) (schema.Object, error) {
	top := newYAMLMapping(sp, newYAMLParser(sp.source), 0)
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 64<<10), maxPieceBytes)
	lines.Split(lineSplitter())

	ended := false
	for number := 1; lines.Scan() && lines.Err() == nil; number++ {
		line := lines.Bytes()
		started := top.indent >= 0
		if startsWithWord(line, "---") || startsWithWord(line, "...") {
			line = line[3:]
			ended = started
		}
		if ended {
			if text := bytes.TrimSpace(line); len(text) > 0 && text[0] != '#' && !startsWithWord(line, "%YAML") {
				return nil, atLine(number, errSecondDocument)
			}
			continue
		}

		if !started && startsWithWord(line, "%YAML") {
			continue
		}
		if err := top.addLine(line, number); err != nil {
			return nil, err
		}
	}

	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		return nil, errPieceBytes
	} else if err != nil {
		return nil, err
	}
	if top.indent < 0 {
		return nil, errNoObject
	}

	err := top.endMember()
	maps.Copy(top.fields, top.lists)
	return top.fields, err
}

// lineSplitter splits at LF, CRLF and CR, and searches each byte of a long line only once.
func lineSplitter() bufio.SplitFunc {
	end := 0
	return func(data []byte, atEOF bool) (int, []byte, error) {
		for end < len(data) && data[end] != '\n' && data[end] != '\r' {
			end++
		}
		if len(data) == 0 || (!atEOF && end+1 >= len(data)) {
			return 0, nil, nil
		}
		line := data[:end]
		next := min(end+1, len(data))
		if bytes.HasPrefix(data[end:], []byte("\r\n")) {
			next++
		}
		end = 0
		return next, line, nil
	}
}

// startsWithWord reports whether text starts with word, followed by white space or the end of the text.
func startsWithWord(text []byte, word string) bool {
	n := len(word)
	if len(text) < n || string(text[:n]) != word {
		return false
	}
	return len(text) == n || text[n] <= ' '
}

// yamlMapping splits a block mapping: the document, or a large entity.
type yamlMapping struct {
	sp     *splitter
	parser *yamlParser
	depth  int
	indent int // column of the keys; -1 before the first

	fields, lists schema.Object
	size          valueSize // total size of fields
	keyLines      map[string]int

	// piece is the text of the current mapping entry, or of the current entity of a list.
	// start is the number of its first line.
	piece []byte
	start int
	// kind is the key of the current member if a list of entities may follow it.
	kind string
	// list collects the entities of that key, and is set at the first list item.
	// dashColumn is the column of the dashes that start the items.
	list       *spooledList
	dashColumn int
	// entity splits the current entity further if it is too large to buffer in piece.
	entity *yamlMapping
}

func newYAMLMapping(sp *splitter, parser *yamlParser, depth int) *yamlMapping {
	return &yamlMapping{
		sp:       sp,
		parser:   parser,
		depth:    depth,
		indent:   -1,
		fields:   schema.Object{},
		lists:    schema.Object{},
		keyLines: map[string]int{},
	}
}

// addLine processes the next line, given without its line ending.
func (m *yamlMapping) addLine(line []byte, number int) error {
	text := bytes.TrimLeft(line, " ")
	if content := bytes.TrimSpace(text); len(content) > 0 && content[0] != '#' {
		if err := m.endPieceIfComplete(text, len(line)-len(text), number); err != nil {
			return err
		}
	}

	if m.entity != nil {
		return m.entity.addLine(line, number)
	}

	wasSmall := len(m.piece) <= smallEntity
	m.piece = append(append(m.piece, line...), '\n')
	if len(m.piece) > maxPieceBytes {
		return atLine(max(m.start, 1), errPieceBytes)
	}
	if m.list != nil && wasSmall && len(m.piece) > smallEntity && blockEntity.Match(m.piece) {
		return m.splitEntity()
	}
	return nil
}

// endPieceIfComplete is called for each line with content. It finishes the current piece if the line
// starts a new mapping entry or list item.
func (m *yamlMapping) endPieceIfComplete(text []byte, indent, number int) (err error) {
	if m.indent < 0 {
		m.indent = indent
	}

	dash := startsWithWord(text, "-")
	isOutsideItems := indent < m.dashColumn || (indent == m.dashColumn && !dash)
	switch {
	case m.start == 0, indent == m.indent && !dash && text[0] != ']' && text[0] != '}':
		err = m.endMember()
		if key := listKeyLine.FindSubmatch(text); key != nil {
			if name := string(bytes.Join(key[1:], nil)); m.sp.splitsList(name, m.depth) {
				m.kind = name
			}
		}
	case indent < m.indent, m.list != nil && isOutsideItems:
		if isIndentedWithTab(text) {
			return syntaxError(number, indent+1, msgTab)
		}
		return syntaxError(number, indent+1, "unexpected indentation")
	case m.list != nil && indent == m.dashColumn:
		err = m.endEntity()
	case m.kind != "" && dash:
		m.list = m.sp.newList()
		m.dashColumn = indent
		m.lists[m.kind] = m.list
		err = m.addKey(m.kind)
		m.kind = ""
	default:
		m.kind = ""
		return nil
	}

	m.piece = m.piece[:0]
	m.start = number
	return err
}

func (m *yamlMapping) splitEntity() error {
	m.entity = newYAMLMapping(m.sp, m.parser, m.depth+1)
	m.piece[m.dashColumn] = ' '
	number := m.start
	for line := range bytes.Lines(m.piece) {
		if err := m.entity.addLine(line[:len(line)-1], number); err != nil {
			return err
		}
		number++
	}
	return nil
}

func (m *yamlMapping) endEntity() error {
	if e := m.entity; e != nil {
		m.entity = nil
		if err := e.endMember(); err != nil {
			return err
		}
		err := m.list.addValue(e.fields, e.lists)
		return atLine(m.start, err)
	}
	v, err := m.parser.parse(m.piece, m.start)
	if err != nil {
		return err
	}
	err = eachItem(v, func(_ int, e any) error { return m.list.addValue(e, nil) })
	return atLine(m.start, err)
}

func (m *yamlMapping) endMember() error {
	defer func() {
		m.list = nil
		m.kind = ""
	}()

	if m.list != nil {
		return m.endEntity()
	}
	if m.start == 0 {
		return nil
	}

	v, err := m.parser.parse(m.piece, m.start)
	if err != nil {
		return err
	}

	member, ok := v.(schema.Object)
	if !ok {
		return syntaxError(m.start, m.indent+1, "expected a key")
	}

	merges := startsWithWord(m.piece[m.indent:], "<<:")
	for name, v := range member {
		if !merges {
			if err := m.addKey(name); err != nil {
				return err
			}
		} else if _, given := m.fields[name]; given {
			continue
		}
		m.fields[name] = v
	}
	err = m.size.add(member, 0)
	return atLine(m.start, err)
}

func (m *yamlMapping) addKey(name string) error {
	if first, repeated := m.keyLines[name]; repeated {
		return duplicateKeyError(name, first, m.start, m.indent+1)
	}
	m.keyLines[name] = m.start
	return nil
}
