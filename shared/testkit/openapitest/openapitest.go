// Package openapitest checks responses of the Admin API against its OpenAPI document. It compiles nothing and follows
// discriminators, so that tests can afford to check every response.
package openapitest

import (
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// maxBody is the size in bytes above which a body is not checked.
const maxBody = 1 << 20

type object = map[string]any

// Document is a parsed OpenAPI document. It is safe for concurrent use.
type Document struct {
	root object
	// paths holds the segments of each path, with literal segments before parameters.
	paths [][]string
}

// Parse reads the response of GET /openapi.json.
func Parse(text []byte) (*Document, error) {
	d := &Document{}
	if err := json.Unmarshal(text, &d.root); err != nil {
		return nil, fmt.Errorf("parse OpenAPI document: %w", err)
	}

	for pattern := range member(d.root, "paths") {
		d.paths = append(d.paths, strings.Split(pattern, "/"))
	}
	if len(d.paths) == 0 {
		return nil, fmt.Errorf("parse OpenAPI document: no paths in %.200s", text)
	}

	slices.SortFunc(d.paths, slices.Compare) // "{" sorts after letters and digits
	return d, nil
}

// Check returns an error if the document describes a request, but not this response to it. It ignores the paths, methods and
// plugins that the document does not have, which another configuration may add, and bodies that are compressed or very large.
func (d *Document) Check(r *http.Request, status int, header http.Header, body []byte) error {
	operation := d.operation(r)
	if operation == nil || status == http.StatusNotModified || header.Get("Content-Encoding") != "" || len(body) > maxBody {
		return nil
	}

	if err := d.checkResponse(operation, isDryRun(r), status, header, body); err != nil {
		return fmt.Errorf("response %d to %s %s differs from the OpenAPI document: %w", status, r.Method, r.URL.RequestURI(), err)
	}
	return nil
}

func (d *Document) checkResponse(operation object, dryRun bool, status int, header http.Header, body []byte) error {
	responses := member(operation, "responses")
	response := member(responses, strconv.Itoa(status))
	media, _, _ := mime.ParseMediaType(header.Get("Content-Type")) // without a type, only an empty body is valid

	switch preview := member(operation, "x-dry-run-response"); {
	case preview != nil && dryRun && status == http.StatusOK:
		return d.checkJSON(preview, body)
	case response != nil:
	case status >= http.StatusBadRequest:
		response = member(responses, "default")
	case responses["2XX"] != nil:
		return nil
	default:
		return fmt.Errorf("the operation has no status %d", status)
	}

	content := member(d.resolve(response), "content")
	switch {
	case status >= http.StatusBadRequest && media != "application/json": // net/http writes some errors itself
		return nil
	case len(content) == 0 && len(body) == 0:
		return nil
	case content[media] == nil:
		return fmt.Errorf("the response has no media type %q", media)
	case media != "application/json":
		return nil
	}
	return d.checkJSON(member(member(content, media), "schema"), body)
}

func (d *Document) checkJSON(s object, body []byte) error {
	var v any
	if err := json.Unmarshal(body, &v); err != nil {
		return fmt.Errorf("body: %w", err)
	}
	return d.validate(s, v, "body")
}

func isDryRun(r *http.Request) bool {
	return slices.Contains([]string{"true", "1", "on", "yes"}, strings.ToLower(r.URL.Query().Get("dry_run")))
}

// operation finds the operation of a request, whose path may start with a workspace. It returns nil if there is none.
func (d *Document) operation(r *http.Request) object {
	path := r.URL.EscapedPath()
	if len(path) > 1 {
		path = strings.TrimSuffix(path, "/")
	}

	segments := strings.Split(path, "/")
	item := d.pathItem(segments)
	if item == nil && len(segments) > 2 {
		item = d.pathItem(slices.Delete(segments, 1, 2))
	}
	return member(item, strings.ToLower(r.Method))
}

func (d *Document) pathItem(segments []string) object {
	matches := func(pattern, segment string) bool {
		return pattern == segment || (strings.HasPrefix(pattern, "{") && segment != "")
	}
	for _, pattern := range d.paths {
		if slices.EqualFunc(pattern, segments, matches) {
			return member(member(d.root, "paths"), strings.Join(pattern, "/"))
		}
	}
	return nil
}

// resolve returns what o refers to, or o if it is not a reference.
func (d *Document) resolve(o object) object {
	target, isReference := o["$ref"].(string)
	if !isReference {
		return o
	}

	o = d.root
	for name := range strings.SplitSeq(strings.TrimPrefix(target, "#/"), "/") {
		o = member(o, name)
	}
	return o
}

func member(o object, name string) object {
	found, _ := o[name].(object)
	return found
}
