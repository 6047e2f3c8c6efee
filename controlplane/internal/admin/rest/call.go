package rest

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
)

// Call holds the state of one request.
type Call struct {
	server  *Server
	Writer  http.ResponseWriter
	Request *http.Request
	Ctx     context.Context //nolint:containedctx // it lives as long as the request
	Params  []string        // values of the {name} path segments
	Caller  *Caller
	Wait    *WaitOptions // nil unless the client waits for data planes
	// Flags are the boolean query parameters of a write; see ParseFlags.
	Flags map[string]bool
	// Local is set for a request from the command line.
	Local bool
	// Pattern is the matched route, such as "/services/{services}".
	Pattern string
	// Transactional is copied from the matched endpoint.
	Transactional bool
	// WorkspacePrefix is the first segment of a path such as /team/services. WorkspaceID is the
	// catalog's id of that workspace ("" for the default one), and WorkspaceName is its name.
	WorkspacePrefix, WorkspaceID, WorkspaceName string

	input input
	// filters are the parameters that select the rows of a list by their fields.
	filters []string
	// awaitsContinue means that the client has sent Expect: 100-continue, and sends its body only once the server reads it.
	awaitsContinue bool
}

// Path returns the escaped request path without a trailing slash.
func (c *Call) Path() string {
	return strings.TrimSuffix(c.Request.URL.EscapedPath(), "/")
}

// headerValue returns the joined values of a header and reports whether the header is present, so that
// callers can reject an empty header instead of ignoring it.
func (c *Call) headerValue(name string) (text string, given bool) {
	lines := c.Request.Header.Values(name)
	return strings.TrimSpace(strings.Join(lines, ", ")), len(lines) > 0
}

// Subcall routes and authorizes an operation. A path without a workspace inherits that of c.
func (c *Call) Subcall(ctx context.Context, op *batch.Operation) (*Call, *Endpoint, error) {
	sub := &Call{server: c.server, Writer: c.Writer, Ctx: ctx, Caller: &Caller{Request: c.Caller.Request}, Request: &http.Request{
		Method: op.Method,
		URL:    op.URL,
		Header: http.Header{"Content-Type": {mediaJSON}},
		Body:   io.NopCloser(bytes.NewReader(op.Body)),
	}}

	e, found := sub.matchEndpoint(c.server.router)
	if !found || len(e.Methods) == 0 {
		return nil, nil, ErrNotFound
	}

	if sub.WorkspacePrefix == "" {
		sub.WorkspacePrefix = c.WorkspacePrefix
	}

	workspaceErr := sub.resolveWorkspace()
	if g := c.Caller.Grant; g != nil {
		if err := sub.authorize(g.Principal, sub.accessAttributes(e)); err != nil {
			c.Caller.DenyReason = sub.Caller.DenyReason
			return nil, nil, err
		}
	}
	return sub, e, workspaceErr
}
