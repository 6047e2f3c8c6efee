package declarative

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"io"

	"github.com/sluice-gateway/sluice/shared/base/bom"
)

// This file finds the lines of messages in a text that is too large for one syntax tree. It reads the text once, and
// builds a tree only for the top-level entities that the messages are about.

// maxExcerptBytes bounds the text of such an entity. An error beyond it gets the line of an enclosing value.
const maxExcerptBytes = 1 << 20

// topEntry is an element of a top-level list, counted from 1. With the index 0, it is the key itself.
type topEntry struct {
	key   string
	index int
}

// lineFinder collects the lines of messages.
type lineFinder struct {
	// wanted has the indexes of the messages about each entry, and below has the rest of each message's path.
	wanted map[topEntry][]int
	below  [][]string
	lines  []int
}

// findLines returns the line of each message's path in a text, or 0.
func findLines(text io.Reader, messages []string) []int {
	f := lineFinder{wanted: map[topEntry][]int{}, below: make([][]string, len(messages)), lines: make([]int, len(messages))}
	for i, message := range messages {
		if entry, below, ok := pathOfMessage(message); ok {
			f.wanted[entry] = append(f.wanted[entry], i)
			f.below[i] = below
		}
	}
	if len(f.wanted) == 0 {
		return f.lines
	}

	in := bufio.NewReader(bom.NewReader(text))
	start, _ := in.Peek(in.Size()) // a shorter text is complete
	if looksLikeJSON(start) {
		f.scanJSON(in)
	} else {
		f.scanYAML(in)
	}
	return f.lines
}

// found locates the messages about an entry, whose text starts on the line first. The text may be nil.
func (f *lineFinder) found(entry topEntry, text []byte, first int) {
	excerpt := sourceFile{}
	if estimateNodes(text) <= maxPieceValues {
		excerpt.text = text
	}
	for _, i := range f.wanted[entry] {
		f.lines[i] = first + max(excerpt.line(f.below[i]), 1) - 1
	}
}

// scanYAML splits block YAML by indentation, as yamlMapping does.
func (f *lineFinder) scanYAML(in io.Reader) {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxPieceBytes)
	lines.Split(lineSplitter())

	var entry topEntry
	var text []byte
	first, keyColumn, dashColumn := 0, -1, -1
	for number := 1; lines.Scan(); number++ {
		line := lines.Bytes()
		content := bytes.TrimLeft(line, " ")
		column := len(line) - len(content)
		isDash := startsWithWord(content, "-")

		switch {
		case len(bytes.TrimSpace(content)) == 0, content[0] == '#', content[0] == '%', startsWithWord(line, "---"):
		case !isDash && (keyColumn < 0 || column == keyColumn):
			f.found(entry, text, first)
			key, _, _ := bytes.Cut(content, []byte(":"))
			entry = topEntry{key: string(bytes.Trim(key, `"' `))}
			text = nil
			first = number
			keyColumn = column
			dashColumn = -1
		case isDash && (dashColumn < 0 || column == dashColumn):
			f.found(entry, text, first)
			entry.index++
			text = nil
			first = number
			dashColumn = column
			line[column] = ' '
		}

		if entry.index > 0 && f.wanted[entry] != nil && len(text) < maxExcerptBytes {
			text = append(append(text, line...), '\n')
		}
	}
	f.found(entry, text, first)
}

// scanJSON stops at a syntax error, such as a template's.
func (f *lineFinder) scanJSON(in io.Reader) {
	var read lineCounter
	tokens := jsontext.NewDecoder(io.TeeReader(in, &read), jsontext.AllowDuplicateNames(true))
	note := func(entry topEntry, text []byte) {
		if f.wanted[entry] != nil {
			ahead := bytes.Count(text, []byte("\n")) + bytes.Count(tokens.UnreadBuffer(), []byte("\n"))
			f.found(entry, text, 1+int(read)-ahead)
		}
	}

	_, err := tokens.ReadToken()
	for err == nil && tokens.PeekKind() == '"' {
		name, nameErr := tokens.ReadToken()
		if nameErr != nil {
			return
		}
		entry := topEntry{key: name.String()}
		note(entry, nil)
		if tokens.PeekKind() != '[' {
			err = tokens.SkipValue()
			continue
		}

		_, _ = tokens.ReadToken() // the bracket
		for tokens.PeekKind() != ']' {
			text, err := tokens.ReadValue()
			if err != nil {
				return
			}
			entry.index++
			note(entry, text)
		}
		_, err = tokens.ReadToken()
	}
}

// lineCounter counts the line feeds that are written to it.
type lineCounter int

func (c *lineCounter) Write(p []byte) (int, error) {
	*c += lineCounter(bytes.Count(p, []byte("\n")))
	return len(p), nil
}
