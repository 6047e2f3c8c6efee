package rest

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// headerAdminUser must be on every request that uses or starts a session, as in Kong. Forms and links
// cannot send it, and a script that does must also send its Origin.
const headerAdminUser = "Kong-Admin-User"

// CheckCSRF returns an error if a page other than the web UI could have caused the request.
func (c *Call) CheckCSRF() error {
	if c.Request.Header.Get(headerAdminUser) == "" {
		return NewError(http.StatusUnauthorized, "the header "+headerAdminUser+" is missing")
	}
	// Neither "*" nor being on localhost lets a page use the admin's cookie.
	if origin := c.Request.Header.Get("Origin"); origin != "" && !c.server.pages.trusts(c.Request, origin) {
		return NewError(http.StatusForbidden, fmt.Sprintf(msgForeignOrigin, origin))
	}
	return nil
}

// identify returns the owner of the request's token or, if it has none, of its session.
func (c *Call) identify(attrs *access.Attributes) (*access.Principal, error) {
	o := &c.server.o
	token := c.server.requestToken(c.Request)
	if token == "" && o.Logins != nil && c.CheckCSRF() == nil {
		return o.Logins.Authenticate(c.Request)
	}
	p, err := o.Tokens.Authenticate(c.Ctx, token)
	isMonitoring := attrs.Action == access.Read && (attrs.Area == access.Information || attrs.Area == access.Operations)
	if errors.Is(err, store.ErrUnavailable) && isMonitoring {
		// During a database outage, monitoring endpoints authenticate against the cache. Other
		// endpoints do not, because the cache could still contain a revoked token.
		return o.Tokens.AuthenticateCached(token)
	}
	return p, err
}

// HasWeakToken reports whether the request's token is easy to guess.
func (c *Call) HasWeakToken() bool { return access.IsGuessableToken(c.server.requestToken(c.Request)) }
