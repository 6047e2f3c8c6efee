package declarative

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/sluice-gateway/sluice/shared/secrets/mask"
)

func syntaxError(line, column int, message string) error {
	return parseError{fmt.Errorf("line %d:%d: %s", line, column, message)}
}

// fieldName matches the names of fields. Any other key may be a secret, which only a schema could tell.
var fieldName = regexp.MustCompile(`^[a-z_]+$`)

func duplicateKeyError(name string, first, line, column int) error {
	if !fieldName.MatchString(name) {
		name = mask.Placeholder
	}
	return syntaxError(line, column, fmt.Sprintf("duplicate key %q, first defined on line %d", name, first))
}

// atLine adds a line number to an error, which may be nil.
func atLine(line int, err error) error {
	if err == nil {
		return nil
	}
	return parseError{fmt.Errorf("line %d: %w", line, err)}
}

// libraryError converts an error of the YAML library to a syntax error with a document line number.
// offset is the number of document lines before text.
func libraryError(err error, text []byte, offset int) error {
	e, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		return atLine(offset+1, err)
	}

	at := e.Mark
	message := e.Message
	switch {
	case isLibraryDepthError(err):
		return atLine(offset+at.Line, errTooDeep)
	case strings.HasPrefix(message, "unknown anchor"): // its name may be the rest of a password
		message = "unknown anchor referenced; quote a value that starts with *"
	case at.Line == 0: // encoding errors have a byte offset only
		before := text[:min(at.Index, len(text))]
		at.Line = 1 + bytes.Count(before, []byte("\n"))
		at.Column = len(before) - bytes.LastIndexByte(before, '\n')
	case isIndentedWithTab(lineOf(text, at.Line)):
		message = msgTab
	case strings.Contains(e.ContextMsg, "simple key"): // a missing colon is noticed a line later
		at = e.ContextMark
	case e.ContextMark.Line != at.Line && (strings.Contains(e.ContextMsg, "flow") || strings.Contains(e.ContextMsg, "quoted")):
		message += fmt.Sprintf(" %s that starts on line %d", e.ContextMsg, offset+e.ContextMark.Line)
	}

	return syntaxError(offset+at.Line, at.Column, message)
}

const msgTab = "found a tab: YAML is indented with spaces, so replace each tab at the start of a line"

// isIndentedWithTab reports whether a line has a tab before its content, or after the dash of a list item.
func isIndentedWithTab(line []byte) bool {
	return bytes.HasPrefix(bytes.TrimLeft(line, " -"), []byte("\t"))
}

// lineOf returns a line of a text, counted from 1, or nil.
func lineOf(text []byte, number int) []byte {
	for line := range bytes.Lines(text) {
		number--
		if number == 0 {
			return line
		}
	}
	return nil
}
