package admin

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/isolation"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// What those are told who may not. The texts are those of Kong Enterprise.
const (
	badCredentials = "Invalid RBAC credentials"
	noPermission   = "%s, you do not have permissions to %s this resource"
	tooManyTries   = "too many attempts with invalid tokens"
)

const (
	defaultTokenHeader = "Kong-Admin-Token"
	headerRequestID    = "X-Kong-Admin-Request-Id"
)

// visit is who makes a request, and what will be recorded of it.
type visit struct {
	grant   *access.Grant // nil unless RBAC is enforced
	request *audit.Request
	// refused is why the request was not let in.
	refused string
}

// arrive begins the record of a request, which its context brings to the store.
func (a *API) arrive(w http.ResponseWriter, r *http.Request) (*visit, *http.Request) {
	v := &visit{request: &audit.Request{Method: r.Method, Path: r.URL.Path, ClientIP: hostOf(r.RemoteAddr), At: time.Now()}}
	if a.o.Audit != nil {
		v.request.ID = uuid.NewString()
		w.Header().Set(headerRequestID, v.request.ID)
	}
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		v.request.UserName = "certificate " + r.TLS.VerifiedChains[0][0].Subject.String()
	}
	return v, r.WithContext(audit.With(r.Context(), v.request))
}

func hostOf(address string) string {
	if at, err := netip.ParseAddrPort(address); err == nil {
		return at.Addr().Unmap().WithZone("").String()
	}
	return address
}

// admit is the one place that decides whether a request may reach its endpoint. What a write
// may change is checked by package isolation, against the grant that admit puts in the context.
func (c *call) admit(t *table, e *endpoint) error {
	a, v := c.api, c.visit
	if a.fromForeignOrigin(c.r) {
		v.refused = foreignOrigin
		return refuse(http.StatusForbidden, foreignOrigin)
	}
	if a.o.Tokens == nil || c.r.Method == http.MethodOptions { // a CORS preflight has no token
		return nil
	}
	use := c.use(e)
	v.request.Workspace = use.Workspace
	p, err := c.authenticate(t, &use)
	if err != nil || !a.o.EnforceTokens {
		return err
	}
	return c.authorize(p, use)
}

// authorize checks a request, or one operation of a batch, against the caller's rules.
func (c *call) authorize(p *access.Principal, use access.Use) (err error) {
	v := c.visit
	if p.HasNegativeRules() {
		if use.Aliases, err = c.aliases(use.Path); err != nil {
			return err
		}
	}
	if v.grant = p.Authorize(use); v.grant == nil && (c.pattern == pathWhoami && use.Action == access.Read || c.pattern == pathBatch && p.MayBatch(use)) {
		v.grant = &access.Grant{Principal: p, Use: use, Confined: true, Masked: true}
	}
	if v.grant == nil {
		v.refused = "roles [" + strings.Join(p.Roles, ", ") + "]"
		if p.Token != nil {
			v.refused = "role " + string(p.Token.Role)
		}
		if p.Workspace != "" {
			v.refused += " of workspace " + p.Workspace
		}
		return refuse(http.StatusForbidden, fmt.Sprintf(noPermission, p.Name, use.Action))
	}
	c.ctx = access.WithGrant(c.ctx, v.grant)
	return nil
}

// authorizeCreate checks a PUT whose target does not exist: it needs create as well as update.
func (c *call) authorizeCreate() error {
	g := c.visit.grant
	if g == nil {
		return nil
	}
	use := g.Use
	if use.Action = access.Create; g.Principal.Allows(use) {
		return nil
	}
	return &isolation.Error{Action: access.Create, Reason: "it does not exist yet"}
}

// guardCreate makes an upsert of key call authorizeCreate inside its transaction.
func (c *call) guardCreate(key catalog.Key) catalog.Key {
	denied, precondition := c.authorizeCreate(), key.If
	if denied == nil {
		return key
	}
	key.If = func(stored schema.Object) error {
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

// authenticate identifies the caller. Without enforcement a token only names it in the audit log.
func (c *call) authenticate(t *table, use *access.Use) (*access.Principal, error) {
	a, v := c.api, c.visit
	if t.local {
		return (&access.Token{Name: v.request.UserName, Role: access.Admin}).Principal(), nil
	}
	p, err := a.o.Tokens.Authenticate(c.ctx, a.tokenOf(c.r))
	if errors.Is(err, store.ErrUnavailable) && use.Action == access.Read && (use.Area == access.Information || use.Area == access.Operations) {
		// Monitoring keeps working during an outage. Everything else could miss a revocation.
		p, err = a.o.Tokens.AuthenticateCached(a.tokenOf(c.r))
	}
	if p != nil {
		v.request.UserID, v.request.UserName = p.ID, p.Name
	}
	switch {
	case err == nil:
		return p, nil
	case !a.o.EnforceTokens:
		v.request.UserID = ""
		return nil, nil
	case p == nil && !errors.Is(err, access.ErrNone) && !errors.Is(err, access.ErrUnknown):
		return nil, err
	}
	// Only failures are throttled: a good token from the same address is never delayed.
	v.refused = err.Error()
	address, _ := netip.ParseAddr(v.request.ClientIP)
	if !errors.Is(err, access.ErrNone) && !a.throttle.Hold(c.ctx, address) {
		return nil, refusal{a.tooMany(v, address)}
	}
	m := message(http.StatusUnauthorized, badCredentials)
	m.header = [][2]string{{"WWW-Authenticate", "Bearer"}}
	return nil, refusal{m}
}

// tooMany is the answer for an address that tries too many tokens.
func (a *API) tooMany(v *visit, address netip.Addr) answer {
	after, _ := a.throttle.Blocked(address)
	v.refused = tooManyTries
	m := message(http.StatusTooManyRequests, tooManyTries)
	m.header = [][2]string{{"Retry-After", strconv.Itoa(int(after/time.Second) + 1)}}
	return m
}

// tokenOf returns the token of a request, "" for none.
func (a *API) tokenOf(r *http.Request) string {
	if token := strings.TrimSpace(r.Header.Get(a.o.TokenHeader)); token != "" {
		return token
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	return ""
}

// confined reports whether the caller is limited to the workspace of the path.
func (c *call) confined() bool { return c.visit.grant != nil && c.visit.grant.Confined }

// explainIsolation turns a write that would leave the caller's workspace into a 403 or 409.
func (c *call) explainIsolation(err error) error {
	e, refused := errors.AsType[*isolation.Error](err)
	if !refused {
		return err
	}
	c.visit.refused = e.Error()
	status, body := http.StatusConflict, schema.Object{"message": e.Error()}
	if !e.Conflict {
		status, body["message"] = http.StatusForbidden, fmt.Sprintf(noPermission+" (%v)", c.visit.request.UserName, e.Action, e)
	}
	if v, ok := errors.AsType[*schema.Violation](schema.Violate(e.Field, e.Reason)); ok && e.Field != "" {
		body["fields"] = v.Fields
	}
	return refusal{answer{status: status, body: body}}
}
