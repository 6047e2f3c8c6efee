package rest

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Handler handles a request. A returned error is converted to a response by ErrorResponse.
type Handler func(c *Call) (Response, error)

// Endpoint is a path with its methods.
type Endpoint struct {
	// Pattern is the route, such as "/services/{services}/routes".
	Pattern string
	Methods map[string]Handler
	// allow is the value of the Allow header, including HEAD and OPTIONS.
	allow string
	Scope Scope
	// Parameters maps a method to the query parameters that it accepts if it is a write.
	Parameters map[string][]string
	// Generated is set if the endpoint is derived from an entity schema.
	Generated bool
	// Plugin is set if a plugin serves the endpoint.
	Plugin bool
	// Transactional is set if a transaction can undo all effects of the endpoint.
	Transactional bool
}

// Router matches paths to endpoints. A literal segment takes precedence over a {name} parameter.
type Router struct {
	root segment
	// Paths lists the endpoint patterns in Kong's order, with each path directly followed by its
	// subpaths. Endpoints has the same order.
	Paths     []string
	Endpoints []*Endpoint
	// public disables authentication and auditing.
	// local disables only authentication.
	public, local bool
}

type segment struct {
	children map[string]*segment
	param    *segment
	endpoint *Endpoint
}

// Add registers handlers for a path. It panics if a method is already registered, which means that two
// kinds or plugins claim the same path.
func (t *Router) Add(pattern string, methods map[string]Handler) {
	s := &t.root
	for _, part := range SplitPath(pattern) {
		next := s.children[part]
		if strings.HasPrefix(part, "{") {
			next = s.param
		}
		if next == nil {
			next = &segment{}
			if strings.HasPrefix(part, "{") {
				s.param = next
			} else {
				if s.children == nil {
					s.children = map[string]*segment{}
				}
				s.children[part] = next
			}
		}
		s = next
	}

	if s.endpoint == nil {
		s.endpoint = &Endpoint{Pattern: pattern, Methods: map[string]Handler{}}
		at, _ := slices.BinarySearchFunc(t.Paths, pattern, comparePaths)
		t.Paths = slices.Insert(t.Paths, at, pattern)
		t.Endpoints = slices.Insert(t.Endpoints, at, s.endpoint)
	}

	for method, h := range methods {
		if s.endpoint.Methods[method] != nil {
			panic("duplicate Admin API endpoint " + method + " " + pattern)
		}
		s.endpoint.Methods[method] = h
	}
	s.endpoint.allow = allowHeader(s.endpoint.Methods)
}

// comparePaths orders paths by their segments.
func comparePaths(a, b string) int {
	return strings.Compare(strings.ReplaceAll(a, "/", "\x00"), strings.ReplaceAll(b, "/", "\x00"))
}

// Get registers a GET handler for a path.
func (t *Router) Get(pattern string, h Handler) {
	t.Add(pattern, map[string]Handler{http.MethodGet: h})
}

func allowHeader(methods map[string]Handler) string {
	list := []string{http.MethodOptions}
	for method := range methods {
		list = append(list, method)
	}
	if methods[http.MethodGet] != nil {
		list = append(list, http.MethodHead)
	}
	slices.Sort(list)
	return strings.Join(slices.Compact(list), ", ")
}

// SplitPath returns the segments of a path.
func SplitPath(path string) []string {
	path = strings.TrimPrefix(path, "/")
	if path == "" {
		return nil
	}
	return strings.Split(path, "/")
}

// Find returns the endpoint of an escaped path and the values of its {name} segments. As in Kong, a
// plus sign decodes to a space.
func (t *Router) Find(path string) (e *Endpoint, values []string, found bool) {
	if !strings.HasPrefix(path, "/") {
		return nil, nil, false
	}
	if len(path) > 1 {
		path = strings.TrimSuffix(path, "/")
	}
	parts := SplitPath(path)
	for i, part := range parts {
		value, err := url.QueryUnescape(part)
		if err != nil || value == "" {
			return nil, nil, false
		}
		parts[i] = value
	}
	e, values = t.root.find(parts, nil)
	return e, values, e != nil
}

func (s *segment) find(parts, values []string) (*Endpoint, []string) {
	if len(parts) == 0 {
		return s.endpoint, values
	}
	if next := s.children[parts[0]]; next != nil {
		if e, v := next.find(parts[1:], values); e != nil {
			return e, v
		}
	}
	if s.param != nil {
		return s.param.find(parts[1:], append(values, parts[0]))
	}
	return nil, nil
}

// ParamNames returns the names of the {name} segments of a pattern.
func ParamNames(pattern string) []string {
	var out []string
	for _, part := range SplitPath(pattern) {
		if strings.HasPrefix(part, "{") {
			out = append(out, strings.Trim(part, "{}"))
		}
	}
	return out
}
