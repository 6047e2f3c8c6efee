package mcpproxy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/mcprpc"
	"github.com/sluice-gateway/sluice/shared/version"
)

const (
	// statelessRevision is the first revision of MCP without a handshake.
	statelessRevision = "2026-07-28"
	// encodingCopies estimates how many copies of a message exist while the SDK encodes or decodes it.
	encodingCopies = 8
)

var servedMethods = []string{"initialize", "ping", "server/discover", "logging/setLevel", mcprpc.ListTools, mcprpc.CallTool}

// sdkHandler speaks the protocol for all configs. It has no tools; dispatch asks the request for them.
var sdkHandler = sync.OnceValue(func() http.Handler {
	server := mcp.NewServer(implementation(), &mcp.ServerOptions{Capabilities: &mcp.ServerCapabilities{Tools: &mcp.ToolCapabilities{}}})
	server.AddReceivingMiddleware(dispatch)
	options := &mcp.StreamableHTTPOptions{Stateless: true, JSONResponse: true, MaxRequestBodyBytes: -1}
	return mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server }, options)
})

func implementation() *mcp.Implementation {
	return &mcp.Implementation{Name: "sluice", Version: version.Sluice()}
}

// servedRequest is a request that the gateway answers itself. The SDK's goroutine uses it while the phase waits.
type servedRequest struct {
	*request
	sources []source
	target  target
	reply   replyBuffer
	// refusedWith is the status with which the route of a merged server refused the call, or 0.
	refusedWith int
	retryAfter  string
}

type servedKey struct{}

func (r *request) serve() error {
	if refusal := r.checkMethod(); refusal != nil {
		return refusal.Exit(r.x, r.Message, refusal.Text)
	}
	if r.ID == "" || r.Method == "" { // without a session, notifications and responses refer to nothing
		return r.x.ExitBody(http.StatusAccepted, "", nil)
	}
	sources, err := r.findSources()
	if err != nil {
		return err
	}
	s := &servedRequest{request: r, sources: sources, reply: replyBuffer{status: http.StatusOK, header: http.Header{}}}
	if r.Tool != "" {
		s.target = resolve(sources, r.Tool)
		if !r.permits(r.x, r.Tool, s.target.tool) {
			return r.forbid(r.x, r.Message)
		}
	}
	if err := s.runSDK(); err != nil {
		return err
	}
	return s.respond()
}

func (r *request) checkMethod() *mcprpc.Refusal {
	if r.x.Request.Method != http.MethodPost {
		r.x.Response.Header.Set("Allow", http.MethodPost)
		return &mcprpc.Refusal{Status: http.StatusMethodNotAllowed, Code: jsonrpc.CodeInvalidRequest, Text: "this MCP server has no sessions or event stream"}
	}
	if r.ID == "" || r.Method == "" || slices.Contains(servedMethods, r.Method) {
		return nil
	}
	status := http.StatusOK // to older clients, 404 means that their session has expired
	if r.x.Request.Header.Get(mcprpc.VersionHeader) >= statelessRevision {
		status = http.StatusNotFound
	}
	return &mcprpc.Refusal{Status: status, Code: jsonrpc.CodeMethodNotFound, Text: "Method not found"}
}

func (s *servedRequest) runSDK() error {
	body := s.x.Request.Buffered
	if err := s.x.ReserveTemporary(decodingCost(body)); err != nil {
		return err
	}
	// This context never ends, so the SDK returns only after dispatch has.
	ctx := context.WithValue(context.Background(), servedKey{}, s)
	call, err := http.NewRequestWithContext(ctx, http.MethodPost, "/", bytes.NewReader(body))
	if err != nil {
		return err
	}
	from := &s.x.Request.Header
	call.Header.Set("Content-Type", mcprpc.JSONType)
	call.Header.Set("Accept", "*/*")
	call.Header.Set(mcprpc.VersionHeader, strings.Clone(from.Get(mcprpc.VersionHeader)))
	call.Header.Set(mcprpc.MethodHeader, strings.Clone(from.Get(mcprpc.MethodHeader)))
	if from.Has(mcprpc.NameHeader) {
		call.Header.Set(mcprpc.NameHeader, s.Tool) // the SDK does not decode it
	}
	sdkHandler().ServeHTTP(&s.reply, call)
	return s.x.Retain(s.reply.Cap())
}

func decodingCost(message []byte) int64 {
	return encodingCopies*int64(len(message)) + payload.TreeCost(message, 0)
}

func (s *servedRequest) respond() error {
	s.x.Response.Header.Set("Cache-Control", "no-store")
	switch {
	case s.refusedWith == http.StatusForbidden:
		return s.forbid(s.x, s.Message)
	case s.refusedWith == http.StatusTooManyRequests:
		if s.retryAfter != "" {
			s.x.Response.Header.Set("Retry-After", s.retryAfter)
		}
		refusal := mcprpc.Refusal{Status: s.refusedWith, Code: s.refusedWith, Text: "API rate limit exceeded"}
		return refusal.Exit(s.x, s.Message, "the route of the merged server responded with 429")
	case s.reply.header.Get("Content-Type") != mcprpc.JSONType:
		refusal := mcprpc.Refusal{Status: s.reply.status, Code: jsonrpc.CodeInvalidRequest, Text: strings.TrimSpace(s.reply.String())}
		return refusal.Exit(s.x, s.Message, "invalid MCP request")
	}
	return s.x.ExitBody(s.reply.status, mcprpc.JSONType, s.reply.Bytes())
}

// dispatch is the SDK middleware that lists and calls tools.
func dispatch(next mcp.MethodHandler) mcp.MethodHandler {
	return func(ctx context.Context, method string, call mcp.Request) (_ mcp.Result, err error) {
		s := as[*servedRequest](ctx.Value(servedKey{}))
		defer s.recoverInto(&err)
		ctx, cancel := context.WithTimeout(ctx, time.Duration(s.Server.Timeout)*time.Millisecond)
		defer cancel()
		switch method {
		case mcprpc.ListTools:
			return s.list(ctx)
		case mcprpc.CallTool:
			return s.call(ctx, as[*mcp.CallToolParamsRaw](call.GetParams()).Arguments)
		}
		return next(ctx, method, call)
	}
}

// recoverInto is deferred in goroutines that the host does not guard.
func (p *plugin) recoverInto(err *error) {
	if cause := recover(); cause != nil {
		p.logger.Error("plugin panicked", "panic", fmt.Sprint(cause), "stack", string(debug.Stack()))
		*err = errors.New("internal error")
	}
}

func (s *servedRequest) list(ctx context.Context) (mcp.Result, error) {
	result := &mcp.ListToolsResult{Tools: []*mcp.Tool{}, Cacheable: mcp.Cacheable{CacheScope: "private"}}
	subjects := s.appendSubjects(nil, s.x)
	seen := map[string]bool{}
	add := func(entry *mcp.Tool, converted *tool) {
		if seen[entry.Name] {
			s.logger.Warn("a tool is hidden by another with the same name", "tool", entry.Name)
		} else if s.lists(subjects, entry.Name, converted) {
			result.Tools = append(result.Tools, entry)
		}
		seen[entry.Name] = true
	}
	size := 0
	for _, from := range s.sources {
		for name, t := range from.converted {
			add(t.describe(name), t)
			size += len(t.Description) + len(t.input.text) + len(t.output.text)
		}
	}
	for _, entry := range s.listMerged(ctx) {
		add(entry, nil)
	}
	return result, s.x.ReserveTemporary(encodingCopies * int64(size))
}

func (s *servedRequest) call(ctx context.Context, arguments json.RawMessage) (mcp.Result, error) {
	if s.target.toolSet == nil {
		return nil, &jsonrpc.Error{Code: jsonrpc.CodeInvalidParams, Message: "Unknown tool: " + s.Tool}
	}
	start := time.Now()
	defer func() { s.x.Waited = time.Since(start) }()
	if s.target.tool == nil {
		return s.callMerged(ctx, arguments)
	}
	return s.callREST(ctx, s.target, arguments), nil
}

// callResult is like mcp.CallToolResult, whose result type a middleware cannot set.
type callResult struct {
	mcp.ResultBase
	Type       string          `json:"resultType"`
	Content    []mcp.Content   `json:"content"`
	Structured json.RawMessage `json:"structuredContent,omitempty"`
	IsError    bool            `json:"isError"`
}

func newResult(content ...mcp.Content) *callResult {
	return &callResult{Type: "complete", Content: append([]mcp.Content{}, content...)}
}

// failure returns an error for the model to read.
func failure(text string) *callResult {
	result := newResult(&mcp.TextContent{Text: text})
	result.IsError = true
	return result
}

// replyBuffer is an http.ResponseWriter in memory.
type replyBuffer struct {
	bytes.Buffer
	status int
	header http.Header
}

// Header implements http.ResponseWriter.
func (b *replyBuffer) Header() http.Header { return b.header }

// WriteHeader implements http.ResponseWriter.
func (b *replyBuffer) WriteHeader(status int) { b.status = status }
