package apispec

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
)

// PathError says where in the document an error is, without changing its message.
type PathError struct {
	// Path has keys, and indexes that count from 1.
	Path []string
	err  error
}

func (e *PathError) Error() string { return e.err.Error() }

func (e *PathError) Unwrap() error { return e.err }

// errorAt puts path before the path that err has, if any.
func errorAt(err error, path ...string) error {
	if inner, ok := errors.AsType[*PathError](err); ok {
		path = append(path, inner.Path...)
	}
	return &PathError{path, err}
}

var quoted = regexp.MustCompile(`"([^"]+)"`)

// locate returns a *PathError at the $ref or server URL that err quotes, or else at its own path. An operation
// inherits these from elsewhere, and kin-openapi reports no positions.
func locate(root object, err error) error {
	if err == nil {
		return nil
	}
	for _, match := range quoted.FindAllStringSubmatch(err.Error(), -1) {
		if path := findLink(root, match[1]); path != nil {
			return &PathError{path, err}
		}
	}
	return errorAt(err)
}

// findLink returns the path of a $ref or url that has a value, or nil.
func findLink(node any, value string) []string {
	list, _ := node.([]any)
	for i, child := range list {
		if path := findLink(child, value); path != nil {
			return slices.Insert(path, 0, strconv.Itoa(i+1))
		}
	}
	fields, _ := node.(object)
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		if fields[key] == value && (key == "$ref" || key == "url") {
			return []string{key}
		}
		if path := findLink(fields[key], value); path != nil {
			return slices.Insert(path, 0, key)
		}
	}
	return nil
}
