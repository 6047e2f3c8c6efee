package openapi

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// Operations describes endpoints by their method and pattern, such as "GET /status".
type Operations map[string]Operation

// Operation describes one method of a path that is not generated from an entity schema.
type Operation struct {
	// Summary defaults to the method's verb and the path.
	Summary    string
	Parameters []any
	// Body is the request's JSON body, or nil if it has none.
	Body Schema
	// Responses is empty if the operation always fails.
	Responses Responses
	// TextBodies and TextResponse are the media types that the request and a 200 response can have besides JSON.
	TextBodies   []string
	TextResponse string
	// HTMLErrors means that an error can be an HTML page. A client must then test its type before it reads the message.
	HTMLErrors bool
}

// Responses holds the JSON body for each status that is not an error, or nil for a status without one.
type Responses map[int]Schema

// OK is a 200 response.
func OK(body Schema) Responses { return Responses{http.StatusOK: body} }

// Created is a 201 response.
func Created(body Schema) Responses { return Responses{http.StatusCreated: body} }

// NoContent is a 204 response.
func NoContent() Responses { return Responses{http.StatusNoContent: nil} }

var verbs = map[string]string{
	http.MethodGet:    "Read",
	http.MethodPost:   "Run",
	http.MethodPut:    "Set",
	http.MethodPatch:  "Change",
	http.MethodDelete: "Delete",
}

// describeOperation fills in an operation from its declaration.
func (a *API) describeOperation(o Schema, method, pattern string) {
	op, declared := a.Operations[method+" "+pattern]
	responses := Schema{"default": ref("responses/Error")}
	if op.HTMLErrors || !declared {
		responses["default"] = ref("responses/ErrorOrPage")
	}

	o["responses"] = responses
	o["tags"] = []any{tagNode}
	o["summary"] = op.Summary
	if op.Summary == "" {
		o["summary"] = verbs[method] + " " + strings.Trim(pattern, "/")
	}

	if !declared { // as a custom plugin's endpoint may be
		responses["2XX"] = Schema{"description": "Done.", "content": Schema{mediaJSON: Schema{"schema": Any}}}
		if !methodsWithoutBody[method] {
			o["requestBody"] = requestBody(Any, false)
		}
		return
	}

	if op.Parameters != nil {
		o["parameters"] = op.Parameters
	}
	if op.Body != nil {
		hasForms := op.Body["anyOf"] != nil
		body := requestBody(a.publish(op.Body), hasForms || requiredOf(op.Body) != nil)
		for _, media := range op.TextBodies {
			body["content"].(Schema)[media] = Schema{"schema": String}
		}
		o["requestBody"] = body
	}

	for status, body := range op.Responses {
		content := Schema{}
		if body != nil {
			content[mediaJSON] = Schema{"schema": a.publish(body)}
		}
		if status == http.StatusOK && op.TextResponse != "" {
			content[op.TextResponse] = Schema{"schema": String}
		}

		response := Schema{"description": http.StatusText(status) + "."}
		if len(content) > 0 {
			response["content"] = content
		}
		responses[strconv.Itoa(status)] = response
	}
}

// Shared refers to parameters of the document's components, such as "size", "offset" and "Wait", after the given ones.
func Shared(own []any, names ...string) []any {
	return slices.Concat(own, refs("parameters", names...))
}

// Paging returns the parameters of a list that has pages, and the given ones.
func Paging(own ...any) []any { return Shared(own, "size", "offset") }

// Query describes query parameters by their names and descriptions. Those named in integers are numbers, and the others text.
func Query(list [][2]string, integers ...string) []any {
	out := make([]any, len(list))
	for i, p := range list {
		s := String
		if slices.Contains(integers, p[0]) {
			s = Integer
		}
		out[i] = Parameter(p[0], p[1], s)
	}
	return out
}

// Parameter describes a query parameter.
func Parameter(name, description string, s Schema) Schema {
	return Schema{"name": name, "in": "query", "description": description, "schema": s}
}

// FlagParameter describes a query parameter that is 0 or 1.
func FlagParameter(name, description string) Schema {
	return Parameter(name, description, Enum("0", "1"))
}

// BoolParameter describes a query parameter that is true or false.
func BoolParameter(name, description string) Schema {
	return Parameter(name, description, Enum("true", "false"))
}
