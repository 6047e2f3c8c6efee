// Package local connects the command line to the control plane that runs on the same host with the same
// prefix directory. It uses a Unix socket in that directory that only the process's user can open, so
// no token is needed. It provides the listener and an HTTP client, but no endpoints.
package local

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/sluice-gateway/sluice/shared/dial"
)

// File is the name of the socket in the prefix directory.
const File = "control.sock"

// ErrNotRunning means that no control plane is listening.
var ErrNotRunning = errors.New("no control plane is running")

// Listen creates the socket, replacing a stale one. The caller must have the store open, which
// guarantees that no other process is using the socket. Closing the listener removes it.
func Listen(prefix string) (net.Listener, error) {
	// Create the socket in a private directory, so that its mode is set before others can reach it.
	folder, err := os.MkdirTemp(prefix, ".control-")
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", File, err)
	}
	defer func() { _ = os.RemoveAll(folder) }()
	l, err := listenIn(folder)
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", File, err)
	}
	path := filepath.Join(prefix, File)
	err = errors.Join(os.Chmod(filepath.Join(folder, File), 0o600), os.Rename(filepath.Join(folder, File), path)) //nolint:forbidigo // a socket need not be durable
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create %s: %w", File, err), l.Close())
	}
	return &listener{l, path}, nil
}

type listener struct {
	net.Listener
	path string
}

func (l *listener) Close() error {
	_ = os.Remove(l.path)
	return l.Listener.Close()
}

// withShortPath calls use with a short path to the socket in folder. Socket paths are limited to about
// 100 bytes, which a prefix can exceed, so it goes through /proc/self/fd where available.
func withShortPath(folder string, use func(path string) error) error {
	f, err := os.Open(folder)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	dir := fmt.Sprintf("/proc/self/fd/%d", f.Fd())
	if _, err := os.Stat(dir); err != nil {
		dir = folder
	}
	return use(filepath.Join(dir, File))
}

func listenIn(folder string) (l net.Listener, err error) {
	err = withShortPath(folder, func(path string) (err error) {
		l, err = net.Listen("unix", path)
		return err
	})
	if u, ok := l.(*net.UnixListener); ok {
		u.SetUnlinkOnClose(false) // Listen renames the socket
	}
	return l, err
}

// Client calls the running control plane. The caller must close it.
type Client struct {
	http *http.Client
}

// Dial returns a client for the control plane that runs with the prefix, or ErrNotRunning.
func Dial(ctx context.Context, prefix string) (*Client, error) {
	conn, err := connect(ctx, prefix)
	if err != nil {
		return nil, err
	}
	_ = conn.Close()
	transport := dial.NewTransport(0)
	transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return connect(ctx, prefix) }
	transport.DisableCompression = true
	return &Client{dial.NewClient(transport, 0)}, nil
}

func connect(ctx context.Context, prefix string) (conn net.Conn, err error) {
	err = withShortPath(prefix, func(path string) (err error) {
		conn, err = dial.Dialer{Timeout: 5 * time.Second}.DialContext(ctx, "unix", path)
		return err
	})
	switch {
	case errors.Is(err, os.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return nil, fmt.Errorf("%w with the prefix %s: start it, or select another with --prefix", ErrNotRunning, prefix)
	case errors.Is(err, os.ErrPermission):
		return nil, fmt.Errorf("%s is accessible only to the control plane's user: %w", filepath.Join(prefix, File), err)
	}
	return conn, err
}

// Close closes the client's idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// ResponseError is an error response from the control plane.
type ResponseError struct {
	Status int
	Body   []byte
}

func (a *ResponseError) Error() string {
	var body struct {
		Message string            `json:"message"`
		Fields  map[string]string `json:"fields"`
	}
	if json.Unmarshal(a.Body, &body) == nil && body.Message != "" {
		return body.Message
	}
	return fmt.Sprintf("the control plane returned %d: %s", a.Status, a.Body)
}

const maxResponseSize = 64 << 20

// Call sends a request and decodes the JSON response into result, unless result is nil. body is an
// io.Reader, a value to encode as JSON, or nil. An error status yields a *ResponseError.
func (c *Client) Call(ctx context.Context, method, path string, body, result any) error {
	content, isReader := body.(io.Reader)
	if body != nil && !isReader {
		b, err := json.Marshal(body)
		if err != nil {
			return fmt.Errorf("encode request: %w", err)
		}
		content = bytes.NewReader(b)
	}
	response, err := c.do(ctx, method, path, content)
	if err != nil {
		return err
	}
	defer func() { _ = response.Close() }()
	text, err := io.ReadAll(io.LimitReader(response, maxResponseSize))
	if err != nil {
		return fmt.Errorf("contact the running control plane: %w", err)
	}
	if result == nil || len(text) == 0 {
		return nil
	}
	if err := json.Unmarshal(text, result); err != nil {
		return fmt.Errorf("read the control plane's response: %w", err)
	}
	return nil
}

// Get returns the response body for a path, which the caller must close. An error status yields a
// *ResponseError.
func (c *Client) Get(ctx context.Context, path string) (io.ReadCloser, error) {
	return c.do(ctx, http.MethodGet, path, nil)
}

func (c *Client) do(ctx context.Context, method, path string, body io.Reader) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://local"+path, body)
	if err != nil {
		return nil, fmt.Errorf("contact the running control plane: %w", err)
	}
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, fmt.Errorf("contact the running control plane: %w", err)
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		defer func() { _ = response.Body.Close() }()
		text, _ := io.ReadAll(io.LimitReader(response.Body, maxResponseSize))
		return nil, &ResponseError{response.StatusCode, text}
	}
	return response.Body, nil
}
