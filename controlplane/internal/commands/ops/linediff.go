package ops

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/pmezard/go-difflib/difflib"
)

const (
	// longJSON is the length in bytes from which a JSON document on one line is indented for its diff.
	longJSON = 120
	// contextLines is the number of unchanged lines around a change.
	contextLines = 3
)

// lineDiff returns the unified diff of two JSON values that are texts, lists of texts or unset. It returns nil for
// other values, if no text has several lines, or if no line differs.
func lineDiff(before, after json.RawMessage) []string {
	a, okBefore := textsOf(before)
	b, okAfter := textsOf(after)
	if !okBefore || !okAfter {
		return nil
	}
	if len(a) > 0 && len(b) > 0 {
		indentJSON(a)
		indentJSON(b)
	}
	if !slices.ContainsFunc(slices.Concat(a, b), hasSeveralLines) {
		return nil
	}

	isList := max(len(a), len(b)) > 1
	text, err := difflib.GetUnifiedDiffString(difflib.UnifiedDiff{A: linesOf(a, isList), B: linesOf(b, isList), Context: contextLines})
	if err != nil || text == "" {
		return nil
	}
	return displayLines(text)
}

// textsOf returns the strings of a JSON string or list. null and "" have none. ok is false for other values.
func textsOf(value json.RawMessage) (texts []string, ok bool) {
	var text string
	if len(value) > 0 && json.Unmarshal(value, &text) != nil {
		err := json.Unmarshal(value, &texts)
		return texts, err == nil
	}
	if text == "" {
		return nil, true
	}
	return []string{text}, true
}

// indentJSON spreads each long JSON document that is on one line over several.
func indentJSON(texts []string) {
	for i, text := range texts {
		var indented bytes.Buffer
		if len(text) >= longJSON && !hasSeveralLines(text) && json.Indent(&indented, []byte(text), "", "  ") == nil {
			texts[i] = indented.String()
		}
	}
}

func hasSeveralLines(text string) bool { return strings.Contains(strings.TrimSuffix(text, "\n"), "\n") }

// linesOf returns the lines of texts, with their ends. In a list, a line such as "[2]" precedes each text.
func linesOf(texts []string, isList bool) (lines []string) {
	for i, text := range texts {
		if isList {
			lines = append(lines, fmt.Sprintf("[%d]\n", i+1))
		}
		lines = append(lines, difflib.SplitLines(strings.TrimSuffix(text, "\n"))...)
	}
	return lines
}

// displayLines splits a text for a table, which would show a tab as one space.
func displayLines(text string) []string {
	text = strings.ReplaceAll(text, "\t", "    ")
	return strings.Split(strings.TrimSuffix(text, "\n"), "\n")
}
