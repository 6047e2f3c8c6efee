package rest

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/isolation"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Authentication and authorization errors. The texts match Kong Enterprise's.
const (
	msgBadCredentials  = "Invalid RBAC credentials"
	msgNoPermission    = "%s, you do not have permissions to %s this resource"
	msgTooManyAttempts = "too many attempts with invalid tokens"
)

const headerRequestID = "X-Kong-Admin-Request-Id"

// Caller holds the identity of a client and the audit data of its request.
type Caller struct {
	Grant   *access.Grant // nil unless RBAC is enforced
	Request *audit.Request
	// DenyReason is why the request was denied, if it was.
	DenyReason string
}

// newCaller starts the audit record of a request and attaches it to the context for the store.
func (s *Server) newCaller(w http.ResponseWriter, r *http.Request) (*Caller, *http.Request) {
	who := &Caller{Request: &audit.Request{Method: r.Method, Path: r.URL.Path, ClientIP: hostOf(r.RemoteAddr), At: time.Now()}}
	if s.o.Audit != nil {
		who.Request.ID = uuid.New().String()
		w.Header().Set(headerRequestID, who.Request.ID)
	}
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		who.Request.UserName = "certificate " + r.TLS.VerifiedChains[0][0].Subject.String()
	}
	return who, r.WithContext(audit.WithRequest(r.Context(), who.Request))
}

func hostOf(address string) string {
	if at, err := netip.ParseAddrPort(address); err == nil {
		return at.Addr().Unmap().WithZone("").String()
	}
	return address
}

// checkAccess is the only place that decides whether a request may reach its endpoint. It puts the
// grant in the context, and package isolation checks each write against it.
func (c *Call) checkAccess(t *Router, e *Endpoint) error {
	s := c.server
	who := c.Caller
	if reason := s.pages.refusal(c.Request); reason != "" {
		who.DenyReason = reason
		return NewError(http.StatusForbidden, reason)
	}
	if s.o.Tokens == nil || c.Request.Method == http.MethodOptions { // a CORS preflight has no token
		return nil
	}
	if e != nil && e.Scope.Anonymous {
		return nil
	}

	attrs := c.accessAttributes(e)
	who.Request.Workspace = attrs.Workspace

	p, err := c.authenticate(t, &attrs)
	if err != nil || !s.o.EnforceTokens {
		return err
	}
	if e != nil && e.Scope.Self && p.Token == nil {
		who.Grant = &access.Grant{Principal: p, Attributes: attrs, Confined: true, Masked: true}
		c.Ctx = access.WithGrant(c.Ctx, who.Grant)
		return nil
	}
	return c.authorize(p, attrs)
}

// authorize checks a request, or one operation of a batch, against the caller's rules.
func (c *Call) authorize(p *access.Principal, attrs access.Attributes) (err error) {
	who := c.Caller
	if p.HasNegativeRules() {
		if attrs.Aliases, err = c.entityAliases(attrs.Path); err != nil {
			return err
		}
		if err := c.addChildAliases(&attrs); err != nil {
			return err
		}
	}

	who.Grant = p.Authorize(attrs)
	if who.Grant == nil {
		readsWhoami := c.Pattern == PathWhoami && attrs.Action == access.Read
		isAllowedBatch := c.Pattern == PathBatch && p.MayBatch(attrs)
		if readsWhoami || isAllowedBatch {
			who.Grant = &access.Grant{Principal: p, Attributes: attrs, Confined: true, Masked: true}
		}
	}

	if who.Grant == nil {
		who.DenyReason = "roles [" + strings.Join(p.Roles, ", ") + "]"
		if p.Token != nil {
			who.DenyReason = "role " + string(p.Token.Role)
		}
		if p.Workspace != "" {
			who.DenyReason += " of workspace " + p.Workspace
		}

		message := fmt.Sprintf(msgNoPermission, p.Name, attrs.Action)
		attrs.Unmaskable = false
		if p.Allows(attrs) {
			message += " (its secrets cannot be masked: you need the role editor, or a custom role with a rule that reads it)"
		}
		return NewError(http.StatusForbidden, message)
	}

	c.Ctx = access.WithGrant(c.Ctx, who.Grant)
	return nil
}

// AuthorizeCreate checks a PUT whose target does not exist: it needs create as well as update.
func (c *Call) AuthorizeCreate() error {
	g := c.Caller.Grant
	if g == nil {
		return nil
	}
	attrs := g.Attributes
	attrs.Action = access.Create
	if g.Principal.Allows(attrs) {
		return nil
	}
	return &isolation.Error{Action: access.Create, Reason: "it does not exist yet"}
}

// GuardCreate makes an upsert of key call AuthorizeCreate inside its transaction.
func (c *Call) GuardCreate(key catalog.Key) catalog.Key {
	denied := c.AuthorizeCreate()
	precondition := key.Precondition
	if denied == nil {
		return key
	}
	key.Precondition = func(stored schema.Object) error {
		switch {
		case stored == nil:
			return denied
		case precondition != nil:
			return precondition(stored)
		}
		return nil
	}
	return key
}

// authenticate identifies the caller. Without enforcement, a token only names the caller in the audit
// log.
func (c *Call) authenticate(t *Router, attrs *access.Attributes) (*access.Principal, error) {
	s := c.server
	who := c.Caller
	// The local socket needs no token, but a command that has a token calls /whoami to find the token's workspace.
	asksForToken := c.Request.URL.Path == "/whoami" && c.Request.Header.Get(s.o.TokenHeader) != ""
	if t.local && !asksForToken {
		return (&access.Token{Name: who.Request.UserName, Role: access.Admin}).Principal(), nil
	}

	p, err := c.identify(attrs)
	if p != nil {
		who.Request.UserID = p.ID
		who.Request.UserName = p.Name
	}
	switch {
	case err == nil:
		return p, nil
	case !s.o.EnforceTokens:
		who.Request.UserID = ""
		return nil, nil
	case p == nil && !errors.Is(err, access.ErrNoToken) && !errors.Is(err, access.ErrUnknown):
		return nil, err
	}

	// Only failures are throttled: a valid token from the same address is never delayed.
	who.DenyReason = err.Error()
	address, _ := netip.ParseAddr(who.Request.ClientIP)
	if !errors.Is(err, access.ErrNoToken) {
		if ok := s.throttle.Delay(c.Ctx, address); !ok {
			return nil, ResponseError{s.throttledResponse(who, address)}
		}
	}

	m := MessageResponse(http.StatusUnauthorized, msgBadCredentials)
	m.Header = [][2]string{{"WWW-Authenticate", "Bearer"}}
	return nil, ResponseError{m}
}

// throttledResponse returns the 429 for an address that has sent too many invalid tokens.
func (s *Server) throttledResponse(who *Caller, address netip.Addr) Response {
	after, _ := s.throttle.Blocked(address)
	who.DenyReason = msgTooManyAttempts
	m := MessageResponse(http.StatusTooManyRequests, msgTooManyAttempts)
	m.Header = [][2]string{{"Retry-After", strconv.Itoa(int(after/time.Second) + 1)}}
	return m
}

// requestToken returns the token of a request, or "" if it has none.
func (s *Server) requestToken(r *http.Request) string {
	if token := strings.TrimSpace(r.Header.Get(s.o.TokenHeader)); token != "" {
		return token
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	return ""
}

// Confined reports whether the caller is limited to the workspace of the path.
func (c *Call) Confined() bool { return c.Caller.Grant != nil && c.Caller.Grant.Confined }

// MapIsolationError converts a workspace isolation error to a 403 or 409.
func (c *Call) MapIsolationError(err error) error {
	e, refused := errors.AsType[*isolation.Error](err)
	if !refused {
		return err
	}
	c.Caller.DenyReason = e.Error()
	status := http.StatusConflict
	body := schema.Object{"message": e.Error()}
	if !e.Conflict {
		status = http.StatusForbidden
		body["message"] = fmt.Sprintf(msgNoPermission+" (%v)", c.Caller.Request.UserName, e.Action, e)
	}
	if v, ok := errors.AsType[*schema.Violation](schema.Violate(e.Field, e.Reason)); ok && e.Field != "" {
		body["fields"] = v.Fields
	}
	return ResponseError{Response{Status: status, Body: body}}
}

// CanRead reports whether the caller may read everything under a path in a workspace.
func (c *Call) CanRead(workspace, path string) bool {
	g := c.Caller.Grant
	return g == nil || g.Principal.Allows(access.Attributes{Action: access.Read, Area: access.Entities, Workspace: workspace, Path: SplitPath(path)})
}

// auditRequest records a completed request in the audit log.
func (s *Server) auditRequest(who *Caller, status int) {
	if s.o.Audit != nil && who.Request.Method != http.MethodOptions {
		s.o.Audit.RecordRequest(who.Request, status, who.DenyReason)
	}
}
