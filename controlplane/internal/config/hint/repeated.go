package hint

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/go-json-experiment/json/jsontext"
)

// Repeated is the warning about a key that an object has more than once.
const Repeated = "given more than once; the last value wins, and the others are ignored. Merge them into one"

// IsComment reports whether a key is one that may be repeated, because its value is ignored anyway.
func IsComment(key string) bool { return key == "_comment" || key == "_ignore" }

// RepeatedKeys returns the paths of up to Max keys that occur more than once in an object of a JSON text. A path
// has strings for keys, and ints from 0 for indexes.
func RepeatedKeys(text []byte) (paths [][]any) {
	if jsontext.Value(text).IsValid() { // valid JSON has no repeated keys
		return nil
	}
	f := repeatFinder{tokens: jsontext.NewDecoder(bytes.NewBuffer(slices.Clip(text)), jsontext.AllowDuplicateNames(true))}
	_ = f.readValue() // decoding reports the error
	return f.found
}

// Steps returns a path of RepeatedKeys as texts, with indexes from 1.
func Steps(path []any) []string {
	steps := make([]string, len(path))
	for i, step := range path {
		if index, isIndex := step.(int); isIndex {
			step = index + 1
		}
		steps[i] = fmt.Sprint(step)
	}
	return steps
}

type repeatFinder struct {
	tokens *jsontext.Decoder
	path   []any
	found  [][]any
}

func (f *repeatFinder) readValue() error {
	token, err := f.tokens.ReadToken()
	start := token.Kind()
	if err != nil || (start != '{' && start != '[') {
		return err
	}

	counts := map[string]int{}
	for i := 0; f.tokens.PeekKind() != '}' && f.tokens.PeekKind() != ']'; i++ {
		var step any = i
		if start == '{' {
			token, err := f.tokens.ReadToken()
			if err != nil {
				return err
			}
			key := token.String()
			step = key
			counts[key]++
			if counts[key] == 2 && !IsComment(key) && len(f.found) < Max {
				f.found = append(f.found, append(slices.Clone(f.path), key))
			}
		}

		f.path = append(f.path, step)
		if err := f.readValue(); err != nil {
			return err
		}
		f.path = f.path[:len(f.path)-1]
	}

	_, err = f.tokens.ReadToken()
	return err
}
