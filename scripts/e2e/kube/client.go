package kube

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"sigs.k8s.io/yaml"
)

// ErrNotFound matches the error of a request that got 404.
var ErrNotFound = errors.New("not found")

// Get reads the object or list at path into out, which may be nil.
func (c *Cluster) Get(ctx context.Context, path string, out any) error {
	return c.Do(ctx, http.MethodGet, path, nil, out)
}

// Do sends a request to the API server and decodes the response into out, which may be nil. The body is
// nil, YAML or JSON in a string or []byte, or a value to encode. A PATCH is a JSON merge patch.
func (c *Cluster) Do(ctx context.Context, method, path string, body, out any) error {
	contentType := "application/json"
	if method == http.MethodPatch {
		contentType = "application/merge-patch+json"
	}
	return c.do(ctx, method, path, contentType, body, out)
}

func (c *Cluster) do(ctx context.Context, method, path, contentType string, body, out any) error {
	response, err := c.send(ctx, method, path, contentType, body)
	if err != nil {
		return err
	}
	defer func() { _ = response.Close() }()
	data, err := io.ReadAll(response)
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(data, out)
}

// send returns the body of a successful response.
func (c *Cluster) send(ctx context.Context, method, path, contentType string, body any) (io.ReadCloser, error) {
	data, err := encode(body)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}

	request, err := http.NewRequestWithContext(ctx, method, c.URL+path, bytes.NewReader(data))
	if err != nil {
		return nil, err
	}

	request.Header = http.Header{"Authorization": {"Bearer " + c.token}, "Content-Type": {contentType}}
	response, err := c.client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode < http.StatusMultipleChoices {
		return response.Body, nil
	}
	defer func() { _ = response.Body.Close() }()

	message, _ := io.ReadAll(response.Body)
	if response.StatusCode == http.StatusNotFound {
		return nil, fmt.Errorf("%s %s: %w: %s", method, path, ErrNotFound, message)
	}
	return nil, fmt.Errorf("%s %s: status %d: %s", method, path, response.StatusCode, message)
}

func encode(body any) ([]byte, error) {
	switch body := body.(type) {
	case nil:
		return nil, nil
	case string:
		return yaml.YAMLToJSON([]byte(body))
	case []byte:
		return yaml.YAMLToJSON(body)
	default:
		return json.Marshal(body)
	}
}

// Watch calls handle for each object in the collection at path, and then for each change. It returns
// when ctx is done or the API server closes the watch.
func Watch[T any](ctx context.Context, c *Cluster, path string, handle func(object *T, deleted bool)) error {
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}

	// resourceVersion=0 accepts the API server's cache as it is. With an old etcd, the API server cannot prove that
	// its cache is current.
	events, err := c.send(ctx, http.MethodGet, path+separator+"watch=true&resourceVersion=0&timeoutSeconds=2592000", "application/json", nil)
	if err != nil {
		return err
	}
	defer func() { _ = events.Close() }()

	for decoder := json.NewDecoder(events); ; {
		var event struct {
			Type   string
			Object json.RawMessage
		}

		var object T
		if err := decoder.Decode(&event); err != nil {
			return fmt.Errorf("watch %s: %w", path, err)
		}
		if event.Type == "ERROR" {
			return fmt.Errorf("watch %s: %s", path, event.Object)
		}
		if err := json.Unmarshal(event.Object, &object); err != nil {
			return fmt.Errorf("watch %s: %w", path, err)
		}
		handle(&object, event.Type == "DELETED")
	}
}
