// Package rest is the HTTP layer of the Admin API: routing, authentication and authorization, request
// decoding, paging, ETags, responses and errors. It serves no resources itself; the sibling packages
// register their handlers on a Router.
package rest

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/login"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// Options configures a Server. Package admin documents the fields that it passes through, and fills in
// their defaults.
type Options struct {
	Catalog catalog.API
	Kinds   *entity.Kinds
	// Wait blocks until data planes have applied the revision p.
	Wait          func(ctx context.Context, p store.Position, spec nodelist.WaitSpec) (nodelist.WaitResult, error)
	WaitInProcess bool
	// DryRun wraps the handler of a transactional endpoint so that it does not commit.
	DryRun func(Handler) Handler
	// Middleware wraps the handler of an authorized request. It is optional.
	Middleware func(Handler) Handler
	// Conns receives the request count.
	Conns *ConnStats

	Tokens         *access.Directory
	Logins         *login.Service
	EnforceTokens  bool
	TokenHeader    string
	Audit          *audit.Log
	AllowedOrigins []string
	UIListeners    func() []settings.Listener
	PublicURL      string

	ServerHeader            string
	HideServer, HideLatency bool
	MaxBody                 int64
	Logger                  hclog.Logger
}

// maxAnonymousBody limits the decompressed body of a request that needs no authentication, in bytes.
const maxAnonymousBody = 16 << 10

// Server runs the request pipeline. It is safe for concurrent use.
type Server struct {
	o      Options
	router *Router
	// throttle slows down token guessing.
	throttle  *access.Throttle
	maskPath  func(path string) string
	pages     pagePolicy
	deletions recentDeletions
}

// NewServer returns a server for the endpoints of router, which must not change once it serves requests.
func NewServer(router *Router, o Options) *Server {
	return &Server{o: o, router: router, throttle: access.NewThrottle(nil), maskPath: audit.PathMasker(o.Kinds), pages: newPagePolicy(&o)}
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.serve(w, r, s.router)
}

// Local returns a handler that treats every caller as a super-admin.
func (s *Server) Local() http.Handler {
	t := *s.router
	t.local = true
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, &t) })
}

// Public returns a handler that serves the endpoints of another router without authentication or auditing.
func (s *Server) Public(router *Router) http.Handler {
	t := *router
	t.public = true
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, &t) })
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request, t *Router) {
	start := time.Now()
	s.o.Conns.Requests.Add(1)

	ctx, end := store.WithOneSync(r.Context())
	defer end()

	who, r := s.newCaller(w, r.WithContext(ctx))
	if t.local {
		who.Request.ClientIP = ""
		who.Request.UserName = "command line"
	}
	out := s.dispatch(w, r, t, who)
	if !t.public {
		s.auditRequest(who, out.Status)
	}
	h := w.Header()
	if !r.Close && r.ProtoMajor == 1 {
		h.Set("Connection", "keep-alive") // implied by HTTP/1.1, but Kong sends it
	}
	if out.bare {
		out.write(w, r)
		return
	}
	s.pages.writeCORS(h, r)
	if !s.o.HideLatency {
		h.Set("X-Kong-Admin-Latency", strconv.FormatInt(time.Since(start).Milliseconds(), 10))
	}
	if !s.o.HideServer {
		h.Set("Server", s.o.ServerHeader)
	}
	out.write(w, r)
}

func (s *Server) dispatch(w http.ResponseWriter, r *http.Request, t *Router, who *Caller) (out Response) {
	defer func() {
		if p := recover(); p != nil {
			s.o.Logger.Error("request panicked", "method", r.Method, "path", s.maskPath(r.URL.Path), "panic", p)
			out = MessageResponse(http.StatusInternalServerError, MsgUnexpected)
		}
	}()

	if r.Method == http.MethodTrace {
		m := HTMLResponse(http.StatusMethodNotAllowed, "Not Allowed")
		m.bare = true
		m.Header = [][2]string{{"Connection", "close"}}
		return m
	}

	c := &Call{server: s, Writer: w, Request: r, Ctx: r.Context(), Caller: who, Local: t.local}
	e, found := c.matchEndpoint(t)
	workspaceErr := c.resolveWorkspace() // reported after authorization, to hide which workspaces exist
	if !t.public {
		if err := c.checkAccess(t, e); err != nil {
			return s.errorResponse(r, err)
		}
	}
	if !found || (len(e.Methods) == 0 && r.Method != http.MethodOptions) {
		return MessageResponse(http.StatusNotFound, "Not found")
	}

	handle := e.Methods[r.Method]
	switch {
	case handle != nil:
	case r.Method == http.MethodOptions:
		return preflightResponse(e, r)
	case r.Method == http.MethodHead && e.Methods[http.MethodGet] != nil:
		handle = e.Methods[http.MethodGet]
	default:
		m := MessageResponse(http.StatusMethodNotAllowed, MsgMethodNotAllowed)
		m.Header = [][2]string{{"Allow", e.allow}}
		return m
	}

	if HasTooManyArguments(r.URL.RawQuery) {
		return MessageResponse(http.StatusBadRequest, MsgTooManyArguments)
	}
	if workspaceErr != nil {
		return s.errorResponse(r, workspaceErr)
	}

	c.catchUpOnPlugins(e)
	if err := c.decompress(); err != nil {
		return s.errorResponse(r, err)
	}
	if e.Scope.Anonymous {
		r.Body = http.MaxBytesReader(w, r.Body, maxAnonymousBody)
	}
	if err := c.checkContentType(); err != nil {
		return s.errorResponse(r, err)
	}

	c.Request = withoutCacheBuster(c.Request)
	if err := c.parseWait(); err != nil {
		return s.errorResponse(r, err)
	}
	if err := c.parseHeaderFlags(); err != nil {
		return s.errorResponse(r, err)
	}
	if err := c.ParseFlags(e); err != nil {
		return s.errorResponse(r, err)
	}

	if c.Flags[FlagDryRun] && e.Transactional {
		handle = s.o.DryRun(handle)
	}
	if s.o.Middleware != nil {
		handle = s.o.Middleware(handle)
	}

	out, err := handle(c)
	if err != nil {
		return c.HandlerErrorResponse(err)
	}
	return out
}

func preflightResponse(e *Endpoint, r *http.Request) Response {
	headers := r.Header.Get("Access-Control-Request-Headers")
	if headers == "" {
		headers = "Content-Type"
	}
	return Response{Status: http.StatusNoContent, Header: [][2]string{
		{"Access-Control-Allow-Headers", headers}, {"Allow", e.allow}, {"Access-Control-Allow-Methods", e.allow},
	}}
}

// catchUpOnPlugins reads the store before a request about plugins, because its handler may need the schema of one that
// another control plane has just defined. While the store is down, the known ones apply.
func (c *Call) catchUpOnPlugins(e *Endpoint) {
	if strings.Contains(e.Pattern, "/plugins") && c.server.o.Catalog != nil {
		_, _, _ = c.server.o.Catalog.Workspace(c.Ctx, "default")
	}
}
