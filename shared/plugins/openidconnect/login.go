package openidconnect

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	xoauth2 "golang.org/x/oauth2"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/secrets/websession"
)

func (r *request) callbackArg(name string) string {
	q := &r.x.Request
	if r.ResponseMode == "form_post" && q.Method == "POST" && strings.HasPrefix(q.Header.Get("Content-Type"), "application/x-www-form-urlencoded") {
		return r.valueAtLocation("body", name)
	}
	return r.valueAtLocation("query", name)
}

// startLogin redirects to the authorization endpoint.
func (r *request) startLogin() error {
	login := r.newLogin()
	if err := r.checkLoop(&login); err != nil {
		return err
	}
	return r.redirectToLogin(login)
}

// newLogin returns a login that leads back to the request's page.
func (r *request) newLogin() pendingLogin {
	login := pendingLogin{
		Client:      r.clients[r.client].ID,
		RedirectURI: nthOrFirst(r.RedirectURI, r.client),
		Origin:      r.origin(),
		Path:        r.path(),
		Query:       r.x.Request.RawQuery,
		Needs:       r.needsDigest,
		Claims:      r.keptClaimsDigest(),
	}
	if login.RedirectURI != "" { // otherwise the path is also the callback's
		login.Path, login.Query = r.page()
	}
	if !r.PreserveQueryArgs {
		login.Query = ""
	}
	return login
}

func (r *request) redirectToLogin(login pendingLogin) error {
	location, err := r.loginURL(login)
	if err == nil {
		r.redirect(location)
	}
	return err
}

// loginURL begins a login, and returns its URL at the provider. A query that is too long to keep is dropped.
func (r *request) loginURL(login pendingLogin) (string, error) {
	login.ID = idp.NoncePrefix + websession.NewID()
	login.Expires = r.now + int64(cmp.Or(r.AuthorizationRollingTimeout, 24*3600))
	metadata, err := r.provider.Metadata(r.x.Start)
	if err != nil {
		metadata = new(idp.Metadata) // discovery is optional if the endpoint is configured
	}
	c := r.authorizationCall(&login, metadata)

	state, queryCookie, err := r.saveLogin(login)
	if err != nil {
		return "", err
	}

	c.Args.Set("state", state)
	if len(state) > websession.MaxIssuedBytes {
		return "", errLongLoginURL
	}

	location, err := r.authorizationURL(c, metadata)
	if err != nil {
		return "", idp.Unavailable("start login", err)
	}

	room := websession.MaxIssuedBytes - len(location) - r.issuedBytes()
	if room < 0 {
		return "", errLongLoginURL
	}

	if len(queryCookie) > room {
		r.log.Info("the query is too long to restore after the login", "request_id", strings.Clone(r.x.ID), "bytes", len(login.Query))
	} else if queryCookie != "" {
		r.cookies = append(r.cookies, queryCookie)
	}
	return location, nil
}

// authorizationCall returns the authorization request without its state parameter. It also sets the
// login's nonce and PKCE verifier.
func (r *request) authorizationCall(login *pendingLogin, metadata *idp.Metadata) *idp.Call {
	c := r.newCall(&r.calls.authorization)
	r.addLoginScopes(c.Args, metadata)
	maps.Copy(c.Args, url.Values{
		"response_type": {"code"}, "response_mode": {r.ResponseMode}, "client_id": {login.Client},
		"redirect_uri": {login.callbackURL()},
	})

	if slices.Contains(strings.Fields(c.Args.Get("scope")), oidc.ScopeOpenID) {
		login.HasNonce = true
		c.Args.Set("nonce", login.nonce())
	}
	if r.RequirePKCE == nil || *r.RequirePKCE {
		login.Verifier = xoauth2.GenerateVerifier()
		c.Args.Set("code_challenge", xoauth2.S256ChallengeFromVerifier(login.Verifier))
		c.Args.Set("code_challenge_method", "S256")
	}
	if r.MaxAge != nil {
		c.Args.Set("max_age", strconv.Itoa(int(*r.MaxAge)))
	}
	return c
}

// loginScopes returns the scopes to request. It omits offline_access if the provider lists its scopes without it,
// because Google and Cognito would refuse the login.
func (c *config) loginScopes(m *idp.Metadata) []string {
	scopes := strings.Fields(strings.Join(c.Scopes, " "))
	if m.Scopes == nil || slices.Contains(m.Scopes, oidc.ScopeOfflineAccess) {
		return scopes
	}
	return slices.DeleteFunc(scopes, func(scope string) bool { return scope == oidc.ScopeOfflineAccess })
}

// addLoginScopes is addScopes for a login. It turns offline_access into Google's own arguments.
func (r *request) addLoginScopes(args url.Values, m *idp.Metadata) {
	r.addScopes(args, r.loginScopes(m))

	isOffline := slices.Contains(strings.Fields(strings.Join(r.Scopes, " ")), oidc.ScopeOfflineAccess)
	if isOffline && m.Issuer == googleIssuer {
		args.Set("access_type", cmp.Or(args.Get("access_type"), "offline"))
		args.Set("prompt", cmp.Or(args.Get("prompt"), "consent")) // otherwise only a user's first login gets a refresh token
	}
}

// authorizationURL returns the URL of an authorization request.
func (r *request) authorizationURL(c *idp.Call, metadata *idp.Metadata) (string, error) {
	endpoint, err := r.provider.Endpoint(r.x.Start, false, func(e *idp.Endpoints) string { return e.Authorization })
	if err != nil {
		return "", err
	}
	if err := r.checkParameters(metadata); err != nil {
		return "", err
	}
	if !*cmp.Or(r.RequirePAR, &metadata.RequirePAR) {
		return idp.WithQuery(endpoint, c.Args), nil
	}
	reference, err := r.provider.PushAuthorization(c)
	return idp.WithQuery(endpoint, url.Values{"client_id": {c.Client.ID}, "request_uri": {reference}}), err
}

func (r *request) checkParameters(m *idp.Metadata) error {
	if !r.VerifyParameters {
		return nil
	}

	scopes := r.loginScopes(m)
	switch {
	case m.ResponseModes != nil && !slices.Contains(m.ResponseModes, r.ResponseMode):
		return fmt.Errorf("the provider does not list response_mode %q", r.ResponseMode)
	case m.Scopes != nil && len(scopes) > 0 && !idp.Satisfies(m.Scopes, strings.Join(scopes, " ")):
		return fmt.Errorf("the provider does not list all of the scopes %q", r.Scopes)
	}
	return nil
}
