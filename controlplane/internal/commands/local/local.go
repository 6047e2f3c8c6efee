// Package local connects the command line to the control plane that runs on the same host with the same
// prefix directory. It uses a Unix socket in that directory that only the process's user can open, so
// no token is needed. It provides the listener and an HTTP client, which also works with a URL, but no endpoints.
package local

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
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
	chmodErr := os.Chmod(filepath.Join(folder, File), 0o600)
	renameErr := os.Rename(filepath.Join(folder, File), path) //nolint:forbidigo // a socket need not be durable
	if err := errors.Join(chmodErr, renameErr); err != nil {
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
	// Workspace is the workspace that the user selected, or "".
	Workspace string
	// UserURL is the base URL if the user has typed it. Errors then say what is wrong with it.
	UserURL *url.URL

	http   *http.Client
	base   string
	header http.Header
	// hasResponded is set by the first response, which shows that the URL is right. Copies of the client share it.
	hasResponded *atomic.Bool
}

// NewClient returns a client that sends header with each request to the Admin API at the URL base.
func NewClient(transport *http.Transport, base string, header http.Header) *Client {
	client := dial.NewClient(transport, 0)
	// A redirect would take the token to another host, or turn a write into a GET.
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Client{http: client, base: base, header: header, hasResponded: new(atomic.Bool)}
}

// InWorkspace prefixes a path with c.Workspace, if it is set.
func (c *Client) InWorkspace(path string) string {
	if c.Workspace == "" {
		return path
	}
	return "/" + url.PathEscape(c.Workspace) + path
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
	return NewClient(transport, "http://local", nil), nil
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

	// sentToken is set if the request had a token.
	sentToken bool
}

func (a *ResponseError) Error() string {
	if a.Status == http.StatusUnauthorized && a.sentToken {
		return "the Admin API returned 401: the token is wrong, expired or revoked; pass a valid token in SLUICE_ADMIN_TOKEN or --admin-token"
	}
	if a.Status == http.StatusUnauthorized {
		return "the Admin API returned 401: pass a valid token in SLUICE_ADMIN_TOKEN or --admin-token"
	}
	if message := a.message(); message != "" {
		return message
	}
	return fmt.Sprintf("the control plane returned %d: %.1000s", a.Status, a.Body)
}

// Unwrap returns the error that the response stands for, such as rest.ErrNoWorkspace, or nil.
func (a *ResponseError) Unwrap() error { return rest.DecodeError(a.Status, a.message()) }

// message returns the body's message, or "".
func (a *ResponseError) message() string {
	var body struct {
		Message string `json:"message"`
	}
	if json.Unmarshal(a.Body, &body) != nil {
		return ""
	}
	return body.Message
}

const maxResponseSize = 512 << 20

// Call sends a request and decodes the JSON response into result, unless result is nil. body is an
// io.Reader, a value to encode as JSON, or nil. An error status yields a *ResponseError.
func (c *Client) Call(ctx context.Context, method, path string, body, result any) error {
	_, err := c.Send(ctx, method, path, nil, body, result)
	return err
}

// Send is Call with request headers, and returns the response headers.
func (c *Client) Send(ctx context.Context, method, path string, header http.Header, body, result any) (http.Header, error) {
	content, isReader := body.(io.Reader)
	if body != nil && !isReader {
		b, err := json.Marshal(body)
		if err != nil {
			return nil, fmt.Errorf("encode request: %w", err)
		}
		content = bytes.NewReader(b)
	}

	response, err := c.do(ctx, method, path, header, content)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()

	text, err := io.ReadAll(io.LimitReader(response.Body, maxResponseSize))
	if err != nil && isWrite(method, path) {
		return nil, mayBeApplied(err)
	}
	if err != nil {
		return nil, fmt.Errorf("contact the running control plane: %w", err)
	}
	if result == nil || len(text) == 0 {
		return response.Header, nil
	}
	if err := json.Unmarshal(text, result); err != nil {
		return nil, fmt.Errorf("read the control plane's response: %w", err)
	}
	return response.Header, nil
}

// Get returns the response body for a path, which the caller must close. An error status yields a
// *ResponseError.
func (c *Client) Get(ctx context.Context, path string) (io.ReadCloser, error) {
	response, err := c.do(ctx, http.MethodGet, path, nil, nil)
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

// Download is like Get for a media type, and returns the whole response. The caller must close its body.
func (c *Client) Download(ctx context.Context, path, mediaType string) (*http.Response, error) {
	return c.do(ctx, http.MethodGet, path, http.Header{"Accept": {mediaType}}, nil)
}

func (c *Client) do(ctx context.Context, method, path string, header http.Header, body io.Reader) (*http.Response, error) {
	traced, sent := traceSending(ctx)
	request, err := http.NewRequestWithContext(traced, method, c.base+path, body)
	if err != nil {
		return nil, fmt.Errorf("contact the running control plane: %w", err)
	}

	maps.Copy(request.Header, c.header)
	maps.Copy(request.Header, header)
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}

	response, err := c.http.Do(request)
	if err != nil {
		err = c.explainTransportError(err)
		if sent.Load() && isWrite(method, path) {
			return nil, mayBeApplied(err)
		}
		return nil, err
	}
	c.hasResponded.Store(true)

	if c.UserURL != nil && isWebPage(response) {
		_ = response.Body.Close()
		return nil, c.wrongURL("serves web pages, as the web UI does; " + useAdminPort)
	}

	if response.StatusCode >= http.StatusMultipleChoices {
		defer func() { _ = response.Body.Close() }()
		text, _ := io.ReadAll(io.LimitReader(response.Body, maxResponseSize))
		if mistake := c.mistakeInResponse(ctx, response, text); mistake != "" {
			return nil, c.wrongURL(mistake)
		}
		refusal := &ResponseError{Status: response.StatusCode, Body: text, sentToken: len(c.header) > 0}
		if isWrite(method, path) && isProxyFailure(response) {
			return nil, mayBeApplied(refusal)
		}
		return nil, refusal
	}
	return response, nil
}
