package apispec

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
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

var (
	quoted      = regexp.MustCompile(`"([^"]+)"`)
	lastPointer = regexp.MustCompile(`(?s).*[ ']/((?:paths|components|servers|definitions)/[^ ']+)`)
	// swaggerPlaces undoes the conversion to OpenAPI 3 in references.
	swaggerPlaces = strings.NewReplacer(
		"/components/schemas/", "/definitions/",
		"/components/parameters/", "/parameters/",
		"/components/responses/", "/responses/",
	)
)

// locate returns a *PathError at the $ref, server URL or JSON Pointer that err mentions, or else err. An operation
// inherits the first two from elsewhere, and the libraries report no other positions.
func locate(root object, err error) error {
	if err == nil {
		return nil
	}
	message := err.Error()
	if isSwagger(root) {
		message = swaggerPlaces.Replace(message)
	}
	for _, match := range quoted.FindAllStringSubmatch(message, -1) {
		if path := findLink(root, "", match[1]); path != nil {
			return &PathError{path, err}
		}
	}
	if match := lastPointer.FindStringSubmatch(message); match != nil && !errors.As(err, new(*PathError)) {
		return &PathError{pathOf(root, match[1]), err}
	}
	return err
}

// pathOf converts a JSON Pointer to a PathError.Path.
func pathOf(node any, pointer string) (path []string) {
	for key := range strings.SplitSeq(pointer, "/") {
		key = pointerUnescaper.Replace(key)
		list, _ := node.([]any)
		fields, _ := node.(object)
		node = fields[key]
		if i, err := strconv.Atoi(key); err == nil && i >= 0 && i < len(list) {
			node = list[i]
			key = strconv.Itoa(i + 1)
		}
		path = append(path, key)
	}
	return path
}

// findLink returns the path of a $ref or server URL that has a value, or nil.
func findLink(node any, parent, value string) []string {
	list, _ := node.([]any)
	for i, child := range list {
		if path := findLink(child, parent, value); path != nil {
			return slices.Insert(path, 0, strconv.Itoa(i+1))
		}
	}
	fields, _ := node.(object)
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		isLink := key == "$ref" || (key == "url" && parent == "servers")
		if isLink && fields[key] == value {
			return []string{key}
		}
		if path := findLink(fields[key], key, value); path != nil {
			return slices.Insert(path, 0, key)
		}
	}
	return nil
}
