package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
)

// client sends HTTP requests to one base URL. Like curl, it uses a new connection for each request, so
// a server restart between requests causes no error.
type client struct {
	t    testing.TB
	base string
	// check, if not nil, sees every complete response.
	check func(*http.Request, *response)
}

var httpClient = &http.Client{
	Transport:     &http.Transport{DisableKeepAlives: true, DisableCompression: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	Timeout:       3 * time.Minute, // a large import, or compiling a Wasm filter, takes many CPU seconds
}

// headers holds request headers as alternating names and values.
type headers []string

// form builds a form body, as curl --data does, from alternating names and values.
func form(pairs ...string) url.Values {
	values := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		values.Add(pairs[i], pairs[i+1])
	}
	return values
}

// object is a JSON body.
type object map[string]any

// try sends a request and returns the response or error. body is url.Values for a form, a string for
// raw JSON, or nil for none; any other value is encoded as JSON.
func (c *client) try(method, path string, body any, with ...headers) *response {
	var reader io.Reader
	contentType := "application/json"
	switch b := body.(type) {
	case nil:
		contentType = ""
	case url.Values:
		contentType = "application/x-www-form-urlencoded"
		reader = strings.NewReader(b.Encode())
	case string:
		reader = strings.NewReader(b)
	default:
		data, err := json.Marshal(b)
		if err != nil {
			return &response{err: err}
		}
		reader = bytes.NewReader(data)
	}

	request, err := http.NewRequestWithContext(context.Background(), method, c.base+path, reader)
	if err != nil {
		return &response{err: err}
	}

	if contentType != "" {
		request.Header.Set("Content-Type", contentType)
	}
	for _, h := range with {
		for i := 0; i < len(h); i += 2 {
			switch {
			case strings.EqualFold(h[i], "Host"):
				request.Host = h[i+1]
				continue
			case strings.EqualFold(h[i], "Content-Type"):
				request.Header.Del("Content-Type")
			}
			request.Header.Add(h[i], h[i+1])
		}
	}

	r := &response{request: method + " " + path}
	reply, err := httpClient.Do(request)
	if err != nil {
		r.err = err
		return r
	}
	defer func() { _ = reply.Body.Close() }()

	r.status, r.header = reply.StatusCode, reply.Header
	if r.body, err = io.ReadAll(reply.Body); err != nil {
		r.err = fmt.Errorf("body of %s: %w", r.request, err)
		return r
	}

	if c.check != nil {
		c.check(request, r)
	}
	return r
}

// must sends a request and fails the test unless the response has the given status.
func (c *client) must(method, path string, body any, status int, with ...headers) *response {
	c.t.Helper()
	r := c.try(method, path, body, with...)
	if err := r.checkStatus(status); err != nil {
		c.t.Fatal(err)
	}
	return r
}

// get sends a GET request and fails the test unless the status is 200.
func (c *client) get(path string, with ...headers) *response {
	c.t.Helper()
	return c.must("GET", path, nil, 200, with...)
}

// response holds an HTTP response or the error that prevented it.
type response struct {
	request string
	err     error
	status  int
	header  http.Header
	body    []byte
}

// checkStatus returns an error unless the request succeeded with the given status.
func (r *response) checkStatus(status int) error {
	if r.err != nil {
		return r.err
	}
	if r.status != status {
		return fmt.Errorf("%s: status %d, want %d: %s", r.request, r.status, status, r.body)
	}
	return nil
}

// json decodes the body. It returns nil if the body is not a JSON object.
func (r *response) json() map[string]any {
	var out map[string]any
	if json.Unmarshal(r.body, &out) != nil {
		return nil
	}
	return out
}

// field returns the JSON value at a path of member names, or nil if there is none.
func (r *response) field(path ...string) any {
	var v any = r.json()
	for _, name := range path {
		m, ok := v.(map[string]any)
		if !ok {
			return nil
		}
		v = m[name]
	}
	return v
}

// text returns the string at a path, or "".
func (r *response) text(path ...string) string {
	s, _ := r.field(path...).(string)
	return s
}

// number returns the number at a path, or 0.
func (r *response) number(path ...string) float64 {
	n, _ := r.field(path...).(float64)
	return n
}

// list returns the array of objects at a path.
func (r *response) list(path ...string) []map[string]any {
	var out []map[string]any
	array, _ := r.field(path...).([]any)
	for _, v := range array {
		m, _ := v.(map[string]any)
		out = append(out, m)
	}
	return out
}

// waitForAll makes a write return only when every node has applied it.
var waitForAll = headers{"X-Sluice-Wait", "all"}

// yamlContent marks a request body as YAML.
var yamlContent = headers{"Content-Type", "text/yaml"}

// expectBadRequest sends a request that must fail with 400 and a body that contains want.
func (c *client) expectBadRequest(method, path string, body any, want string) {
	c.t.Helper()
	if r := c.must(method, path, body, 400); !strings.Contains(string(r.body), want) {
		c.t.Errorf("%s: got %s, want %q", r.request, r.body, want)
	}
}
