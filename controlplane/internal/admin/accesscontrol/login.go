package accesscontrol

import (
	"errors"
	"net/http"
	"slices"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/login"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	passwordField  = schema.Field{Name: "password", Type: schema.String, Required: true, LenMax: new(1024)}
	passwordSchema = &schema.Schema{Name: "admin_password", Fields: []schema.Field{passwordField, passwordField.Named("old_password")}}
	// registrationSchema has the fields of an admin, because Kong's Go client sends them all.
	registrationSchema = &schema.Schema{
		Name:   "admin_registration",
		Fields: slices.Concat(adminSchema.Fields, []schema.Field{passwordField, passwordField.Named("token")}),
	}

	errNotAdmin = rest.NewError(http.StatusBadRequest, "the caller is not an admin")
)

// loginStatuses maps the errors of a login to response statuses.
var loginStatuses = map[error]int{
	login.ErrCredentials: http.StatusUnauthorized,
	login.ErrInvitation:  http.StatusUnauthorized,
	login.ErrNotAdmitted: http.StatusForbidden,
	login.ErrTooMany:     http.StatusTooManyRequests,
	login.ErrUnavailable: http.StatusServiceUnavailable,
}

// addLoginRoutes adds the endpoints with which people log in and manage their own credentials.
func (a *api) addLoginRoutes() {
	a.router.Get("/userinfo", a.adminHandler(nil, userInfo))
	a.router.Add("/admins/self/token", map[string]rest.Handler{http.MethodPatch: a.renewToken})
	switch a.o.Logins.Method() {
	case login.OIDC:
		a.router.Add(rest.PathAuth, map[string]rest.Handler{http.MethodGet: a.logInWithProvider, http.MethodDelete: a.logOut})
	case login.Basic:
		a.router.Add("/admins/register", map[string]rest.Handler{http.MethodPost: a.register})
		a.router.Add("/admins/self/password", map[string]rest.Handler{http.MethodPatch: a.changePassword})
		fallthrough
	case login.LDAP:
		a.router.Add(rest.PathAuth, map[string]rest.Handler{http.MethodGet: a.logIn, http.MethodPost: a.logIn, http.MethodDelete: a.logOut})
	}
}

func uncached(body any) rest.Response {
	return rest.Response{Status: http.StatusOK, Body: body, Header: [][2]string{{"Cache-Control", "no-store"}}}
}

// loginResponse tells the client only the kind of a failure. Its cause goes to the logs.
func (a *api) loginResponse(c *rest.Call, err error) (rest.Response, error) {
	for kind, status := range loginStatuses {
		if !errors.Is(err, kind) {
			continue
		}
		c.Caller.DenyReason = err.Error()
		out := rest.MessageResponse(status, kind.Error())
		switch status {
		case http.StatusTooManyRequests:
			out.Header = [][2]string{{"Retry-After", strconv.Itoa(int(access.AttemptWindow.Seconds()))}}
		case http.StatusForbidden, http.StatusServiceUnavailable:
			a.o.Logger.Warn("login failed", "name", c.Caller.Request.UserName, "error", err)
		}
		return out, nil
	}
	return uncached(schema.Object{}), accessError(err, nil)
}

func (a *api) logIn(c *rest.Call) (rest.Response, error) {
	if err := c.CheckCSRF(); err != nil {
		return rest.Response{}, err
	}
	err := a.o.Logins.WithPassword(c.Writer, c.Request)
	return a.loginResponse(c, err)
}

func (a *api) logInWithProvider(c *rest.Call) (rest.Response, error) {
	location, err := a.o.Logins.WithProvider(c.Writer, c.Request)
	if err == nil {
		return rest.Response{Status: http.StatusFound, Header: [][2]string{{"Location", location}, {"Cache-Control", "no-store"}}}, nil
	}
	// Refresh returns the browser to the web UI, while the logs keep the real status.
	failure, err := a.loginResponse(c, err)
	out := rest.HTMLResponse(failure.Status, http.StatusText(failure.Status))
	out.Header = [][2]string{{"Refresh", "0; url=" + a.o.Logins.ReturnURL(c.Request) + "#login_error=" + strconv.Itoa(failure.Status)}}
	return out, err
}

func (a *api) logOut(c *rest.Call) (rest.Response, error) {
	if err := c.CheckCSRF(); err != nil {
		return rest.Response{}, err
	}
	err := a.o.Logins.LogOut(c.Writer, c.Request)
	return a.loginResponse(c, err)
}

func (a *api) register(c *rest.Call) (rest.Response, error) {
	in, err := decodeRBACBody(c, registrationSchema)
	if err != nil {
		return rest.Response{}, err
	}
	if err := a.o.Logins.Register(c.Request, schema.GetString(in, "token"), schema.GetString(in, "username"), schema.GetString(in, "password")); err != nil {
		return a.loginResponse(c, err)
	}
	return rest.Response{Status: http.StatusCreated}, nil
}

func (a *api) changePassword(c *rest.Call) (rest.Response, error) {
	p := c.Caller.Grant.Principal
	if p.Account == nil {
		return rest.Response{}, errNotAdmin
	}
	in, err := decodeRBACBody(c, passwordSchema)
	if err != nil {
		return rest.Response{}, err
	}
	err = a.o.Logins.ChangePassword(c.Writer, c.Request, p.Name, schema.GetString(in, "old_password"), schema.GetString(in, "password"))
	if errors.Is(err, login.ErrCredentials) { // a 401 would mean that the session has ended
		return rest.Response{}, schema.Violate("old_password", "is not the current password")
	}
	return a.loginResponse(c, err)
}

func (a *api) renewToken(c *rest.Call) (rest.Response, error) {
	g := c.Caller.Grant
	if g == nil || g.Principal.Token != nil {
		return rest.Response{}, rest.NewError(http.StatusBadRequest, "the caller is not an admin or an RBAC user")
	}

	if c.Request.ContentLength != 0 {
		if _, err := decodeRBACBody(c, &schema.Schema{}); err != nil { // refuses a token that the caller chose
			return rest.Response{}, err
		}
	}

	hadSession := a.o.Logins.HasSession(c.Request, g.Principal.ID)
	token, u, err := a.o.Tokens.RenewToken(c.Ctx, g.Principal.ID)
	if errors.Is(err, access.ErrTokenDisabled) {
		return rest.Response{}, rest.NewError(http.StatusForbidden, err.Error())
	}
	if err != nil {
		return rest.Response{}, accessError(err, nil)
	}

	if hadSession && u.Account.SessionStamp != g.Principal.Account.SessionStamp { // the old token was also the password
		// The response has the only copy of the new token, so it must not fail.
		if err := a.o.Logins.ReplaceSession(c.Writer, c.Request, u); err != nil {
			a.o.Logger.Warn("cannot replace the session after a token change", "name", u.Name, "error", err)
		}
	}
	return uncached(schema.Object{"token": token}), nil
}

// userInfo describes the calling admin.
func userInfo(c *rbacCall) (rest.Response, error) {
	g := c.Caller.Grant
	if g == nil || g.Principal.Account == nil {
		return rest.Response{}, errNotAdmin
	}
	u, err := c.realm.Admin(g.Principal.ID)
	if err != nil {
		return rest.Response{}, err
	}
	workspaces := []any{}
	for _, name := range g.Principal.Workspaces() {
		workspaces = append(workspaces, schema.Object{"name": name})
	}
	return uncached(schema.Object{
		"admin": renderAdmin(u), "groups": append([]string{}, u.Account.Groups...), "workspaces": workspaces,
		"permissions": renderPermissions(&access.RBACRole{Rules: g.Principal.Rules}),
	}), nil
}
