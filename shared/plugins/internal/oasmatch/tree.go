package oasmatch

import (
	"strings"
	"unicode/utf8"
)

// wildcard stands for a parameter in the keys of a segmentTree. A template's own U+FFFD is a wildcard too,
// because its regular expression matches any invalid byte there.
const wildcard = string(utf8.RuneError)

// segmentTree is a trie over path segments, which narrows down the templates that may match a path.
type segmentTree struct {
	literal map[string]*segmentTree
	// variable is the child for all segments that have a wildcard.
	variable *segmentTree
	// positions are those of the templates that end here.
	positions []int
}

func (t *segmentTree) add(key string, position int) {
	for segment := range strings.SplitSeq(key, "/") {
		t = t.ensureChild(segment)
	}
	t.positions = append(t.positions, position)
}

func (t *segmentTree) ensureChild(segment string) *segmentTree {
	if strings.Contains(segment, wildcard) {
		if t.variable == nil {
			t.variable = &segmentTree{}
		}
		return t.variable
	}

	if t.literal == nil {
		t.literal = map[string]*segmentTree{}
	}
	if t.literal[segment] == nil {
		t.literal[segment] = &segmentTree{}
	}
	return t.literal[segment]
}

// appendCandidates appends the positions of the templates that may match path.
func (t *segmentTree) appendCandidates(list []int, path string) []int {
	segment, rest, more := strings.Cut(path, "/")
	for _, child := range [...]*segmentTree{t.literal[segment], t.variable} {
		switch {
		case child == nil:
		case more:
			list = child.appendCandidates(list, rest)
		default:
			list = append(list, child.positions...)
		}
	}
	return list
}
