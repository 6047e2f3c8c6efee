package openidconnect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
)

// tryGrants exchanges a refresh token, a password or client credentials for tokens.
func (r *request) tryGrants() (*identity, error) {
	var refresh string
	if r.AuthMethods.has(byRefreshToken) {
		refresh, r.source = r.findValue(r.RefreshTokenParamName, r.RefreshTokenParamType, "header", "query", "body")
	}
	user := r.findSecretPair(byPassword, r.PasswordParamType, "username", "password")
	caller := r.findSecretPair(byClientCredentials, r.ClientCredentialsParamType, "client_id", "client_secret")
	if refresh == "" && user.name == "" && caller.name == "" {
		return nil, idp.ErrNoCredential
	}
	if max(len(refresh), len(user.name)+len(user.secret), len(caller.name)+len(caller.secret)) > idp.MaxCredentialBytes {
		return nil, errors.New("credential too long")
	}

	kind := "grant"
	if r.wantsNamedClaims() { // an earlier grant may lack them
		kind = "grant with claims"
	}
	granted, err := r.cachedIdentity(kind, idp.Digest(refresh, user.name, user.secret, caller.name, caller.secret), func() (*identity, error) {
		if refresh != "" {
			return r.refreshGrant(strings.Clone(refresh), false)
		}

		// Basic credentials may belong to a user or to an OAuth client. Try the password grant first,
		// unless the name is a configured client ID.
		if user.name == "" || (user == caller && slices.Contains(r.ClientID, user.name)) {
			return r.clientCredentialsGrant(caller)
		}
		id, err := r.passwordGrant(user)
		refusal := clientRefusal(err)
		providerDown := isOutage(err) && refusal == nil
		if err == nil || user != caller || providerDown {
			return id, err
		}

		id, callerErr := r.clientCredentialsGrant(caller)
		// If both grants fail, report that the provider refused the gateway's client. The exception is a client
		// that only lacks permission for the password grant, which is common and does not explain the failure.
		clientAtFault := refusal != nil && (refusal.Code != "unauthorized_client" || refusal.Status == 401)
		if callerErr != nil && clientAtFault {
			return nil, err
		}
		return id, callerErr
	})
	if err != nil {
		return nil, err
	}

	switch granted.Method {
	case byPassword:
		r.source = user.source
	case byClientCredentials:
		r.source = caller.source
	}

	// Cache the identity separately from the tokens, because introspection and userinfo have their own
	// cache settings.
	tokens := r.x.Text.Concat(granted.Access, " ", granted.IDToken, " ", granted.Refresh)
	return r.cachedIdentity(r.x.Text.Concat("identity of ", kind), tokens, func() (*identity, error) {
		id, err := r.identityFromTokens(granted.tokenSet, !r.IgnoreSignature.has(granted.Method))
		if err == nil {
			id.freshUntil = min(id.freshUntil, granted.freshUntil)
		}
		return id, err
	})
}

// clientRefusal returns the provider's response if err says that it refused the gateway's client, or nil.
func clientRefusal(err error) *idp.Refusal {
	if refusal, ok := errors.AsType[*idp.Refusal](err); ok && refusal.OfClient {
		return refusal
	}
	return nil
}

func (r *request) tokenCall(grantType string) *idp.Call {
	c := r.newCall(&r.calls.token)
	c.Args.Set("grant_type", grantType)
	return c
}

func (r *request) refreshGrant(token string, hasLogin bool) (*identity, error) {
	c := r.tokenCall("refresh_token")
	c.Args.Set("refresh_token", token)
	return r.requestTokens(byRefreshToken, c, hasLogin)
}

func (r *request) passwordGrant(user secretPair) (*identity, error) {
	c := r.tokenCall("password")
	c.Args.Set("username", user.name)
	c.Args.Set("password", user.secret)
	r.addScopes(c.Args, r.Scopes)
	return r.requestTokens(byPassword, c, false)
}

// clientCredentialsGrant runs the client credentials grant with the caller's client ID and secret. It
// must never authenticate with the gateway's own key or certificate, because that would admit anyone
// who knows the client ID.
func (r *request) clientCredentialsGrant(caller secretPair) (*identity, error) {
	c := r.tokenCall("client_credentials")
	c.Auth = cmp.Or(c.Auth, c.Client.Auth, nthOrFirst(r.ClientAuth, 0))
	if c.Auth != idp.SecretPost {
		c.Auth = idp.SecretBasic
	}
	c.Client = &idp.Client{ID: caller.name, Secret: caller.secret, Auth: c.Auth}
	c.FromCaller = true
	r.addScopes(c.Args, r.Scopes)
	return r.requestTokens(byClientCredentials, c, false)
}

// requestTokens calls the token endpoint and verifies the returned tokens. The result is incomplete:
// pass its tokenSet to identityFromTokens. hasLogin means that an earlier ID token has named the user.
func (r *request) requestTokens(m authMethod, c *idp.Call, hasLogin bool) (*identity, error) {
	token, err := r.provider.Grant(c)
	if err != nil {
		return nil, err
	}

	id := r.newIdentity(tokenSet{Method: m, Client: r.clients[r.client].ID, Access: token.AccessToken, Refresh: token.RefreshToken})
	id.IDToken, _ = token.Extra("id_token").(string)
	id.Scope, _ = token.Extra("scope").(string)
	if m == byClientCredentials {
		id.Caller = strings.Clone(c.Client.ID)
	}
	if !token.Expiry.IsZero() {
		id.Expires = r.now + int64(time.Until(token.Expiry).Round(time.Second).Seconds())
	}

	if err := r.readTokens(id, !r.IgnoreSignature.has(m), hasLogin || id.IDToken != ""); err != nil {
		return nil, operatorError{err}
	}
	if id.IDToken != "" && r.VerifyClaims {
		if err := r.checkIDToken(id, c.Client.ID); err != nil {
			return nil, operatorError{fmt.Errorf("ID token: %w", err)}
		}
	}

	fromOtherClient := id.Caller != "" && len(r.ClientID) > 0 && !slices.Contains(r.ClientID, id.Caller)
	id.Asked = id.accessClaims == "" && r.wantsNamedClaims()
	if id.accessClaims == "" && (fromOtherClient || id.Asked || r.readsClaims()) {
		// The claims of an opaque token are available only through introspection, if the provider
		// supports it.
		call := r.introspectionCall(id.Access)
		if m == byClientCredentials {
			call.Client = c.Client
			call.Auth = ""
			call.FromCaller = true
		}
		body, err := r.provider.Introspect(call)
		if clientRefusal(err) != nil || idp.MayBeRejection(err) {
			r.logError(err) // the client is valid but may not introspect, so continue without these claims
		} else if isOutage(err) {
			return nil, err
		}
		if gjson.Get(body, "active").Bool() {
			id.Introspection = body
		}
	}

	if err := id.applyTimeClaims(); err != nil {
		return nil, err
	}
	id.freshUntil = r.cacheExpiry(r.CacheTokens, id.Expires)
	return id, nil
}

// readsClaims reports whether the config uses claims beyond the subject.
func (c *config) readsClaims() bool {
	lists := slices.Concat(c.ScopesRequired, c.AudienceRequired, c.GroupsRequired, c.RolesRequired, c.ClaimsForbidden,
		c.ConsumerGroupsClaim, c.AuthenticatedGroupsClaim, c.UpstreamHeadersClaims, c.DownstreamHeadersClaims)
	namesClaims := len(lists)+len(c.ConsumerClaims)+len(c.UpstreamHeaders)+len(c.DownstreamHeaders) > 0
	forwardsIntrospection := c.UpstreamIntrospectionHeader != "" || c.DownstreamIntrospectionHeader != "" || slices.Contains(c.LoginTokens, "introspection")
	customCredential := len(c.CredentialClaim) > 0 && c.CredentialClaim[0] != "sub"
	return namesClaims || forwardsIntrospection || customCredential
}

// identityFromTokens builds the identity for tokens that requestTokens has verified, either in this
// request or when the session was created.
func (r *request) identityFromTokens(t tokenSet, verify bool) (*identity, error) {
	id := r.newIdentity(t)
	if err := r.readTokens(id, verify, false); err != nil {
		return nil, err
	}
	if r.IntrospectJWTTokens && idp.IsJWT(id.Access) && !r.isExpired(id) {
		if err := r.introspect(id); err != nil {
			return nil, err
		}
	}
	return r.completeIdentity(id)
}

// readTokens sets the claims of tokens from the token endpoint. With restsOnIDToken, an access token that cannot be
// verified counts as opaque, as one for Microsoft Graph or Okta's own API is meant to.
func (r *request) readTokens(id *identity, verify, restsOnIDToken bool) (err error) {
	id.idClaims = id.Excerpt.object(idTokenSource)
	id.accessClaims = id.Excerpt.object(accessTokenSource)
	id.Introspection = cmp.Or(id.Introspection, id.Excerpt.object(introspectionSource))

	if id.IDToken != "" {
		if id.idClaims, id.idKey, err = r.parseJWT(id.IDToken, verify, r.provider.VerifyIssued); err != nil {
			return fmt.Errorf("ID token: %w", err)
		}
	}
	if idp.IsJWT(id.Access) && !id.Unverified {
		id.accessClaims, id.accessKey, err = r.parseJWT(id.Access, verify, r.provider.VerifyIssued)
		id.Unverified = err != nil
		if isOutage(err) || (err != nil && !restsOnIDToken) {
			return fmt.Errorf("access token: %w", err)
		}
	}

	// Do not require the provider's own issuer, because Entra ID's v2 token endpoint returns access tokens with its v1 issuer.
	for _, claims := range []string{id.accessClaims, id.idClaims} {
		if claims == "" {
			continue
		}
		if err := r.checkIssuer(gjson.Get(claims, "iss").Str, false); err != nil {
			return err
		}
	}
	return nil
}

// checkIDToken validates the claims of a new ID token (OpenID Connect Core, section 3.1.3.7). It skips
// the signature, which readTokens has already verified with rate-limited key fetching.
func (r *request) checkIDToken(id *identity, clientID string) error {
	token, err := oidc.NewVerifier("", nil, &oidc.Config{
		ClientID:                   clientID,
		SupportedSigningAlgs:       algorithmNames(),
		SkipIssuerCheck:            true,
		InsecureSkipSignatureCheck: true,
		Now:                        func() time.Time { return r.x.Start.Add(-idp.Seconds(r.Leeway)) },
	}).Verify(context.Background(), id.IDToken)
	if err != nil {
		if audiences := idp.ClaimValues(gjson.Get(id.idClaims, "aud")); !slices.Contains(audiences, clientID) {
			return idp.Explain(err, "the claim 'aud' has %v, but not client_id", audiences)
		}
		return err
	}

	if party := gjson.Get(id.idClaims, "azp"); token.Subject == "" || (party.Exists() && party.Str != clientID) {
		return errors.New("sub is missing or azp is another client")
	}

	if token.AccessTokenHash != "" && id.idKey != nil {
		if err := token.VerifyAccessToken(id.Access); err != nil {
			return err
		}
	}
	return r.checkIssuer(token.Issuer, true)
}
