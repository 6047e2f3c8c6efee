package openidconnect

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/plugins/oauth2"
)

// verifyBearer authenticates an access token that the caller presented.
func (r *request) verifyBearer(token string) (*identity, error) {
	return r.cachedIdentity("bearer", token, func() (*identity, error) {
		if err := idp.CheckSyntax(token); err != nil {
			return nil, err
		}
		return r.verifyAccessToken(strings.Clone(token), r.AuthMethods)
	})
}

// verifyAccessToken verifies a token with the first applicable method in methods. If that method
// rejects the token, no other is tried.
func (r *request) verifyAccessToken(token string, methods methodSet) (*identity, error) {
	id := r.newIdentity(tokenSet{Client: r.clients[r.client].ID, Access: token})
	var err error
	switch {
	case methods.has(byBearer) && idp.IsJWT(token):
		err = r.verifyLocally(id)
	case methods.has(byKongOAuth2) && r.gatewayToken(token) != nil:
		err = r.describeGatewayToken(id)
	default:
		err = r.verifyRemotely(id, methods)
	}
	if err != nil {
		return nil, err
	}

	// The oauth2 plugin and the userinfo endpoint look an opaque token up among access tokens only.
	if id.Method == byIntrospection || id.accessClaims != "" {
		if err := r.CheckKind(token, id.Introspection, r.IntrospectionHint); err != nil {
			return nil, err
		}
	}
	return r.completeIdentity(id)
}

func (r *request) verifyLocally(id *identity) error {
	id.Method = byBearer
	if err := r.readAccessToken(id, true); err != nil {
		return err
	}
	if err := r.checkAccessTokenIssuer(gjson.Get(id.accessClaims, "iss").Str, r.VerifyClaims); err != nil {
		return err
	}
	if r.VerifyClaims && gjson.Get(id.accessClaims, "exp").Type != gjson.Number {
		return errors.New("the token has no numeric exp claim")
	}
	if r.IntrospectJWTTokens {
		return r.introspect(id)
	}
	return nil
}

func (r *request) verifyRemotely(id *identity, methods methodSet) error {
	err := fmt.Errorf("no method in auth_methods can verify the token: %w", idp.ErrNoEndpoint)
	// Providers reject introspection without client credentials. If no client is configured, prefer the
	// userinfo endpoint.
	prefersUserInfo := id.Client == "" && r.Introspection == "" && methods.has(byUserInfo)
	if methods.has(byIntrospection) && !prefersUserInfo {
		id.Method = byIntrospection
		err = r.introspect(id)
	}
	if methods.has(byUserInfo) && errors.Is(err, idp.ErrNoEndpoint) {
		id.Method = byUserInfo
		err = r.fetchUserInfo(id)
	}
	if errors.Is(err, idp.ErrNoEndpoint) && methods.has(byBearer) {
		return idp.Explain(err, "%v; %v", reason.Plain(reason.Malformed(nil, id.Access)), reason.Plain(idp.Reason(err)))
	}

	if err == nil && idp.IsJWT(id.Access) {
		err = r.readAccessToken(id, !r.IgnoreSignature.has(id.Method))
	}
	if issuer := id.accessClaim("iss"); err == nil && issuer.Exists() {
		return r.checkAccessTokenIssuer(issuer.Str, r.VerifyClaims && id.Method == byIntrospection)
	}
	return err
}

func (r *request) readAccessToken(id *identity, verify bool) (err error) {
	if id.accessClaims, id.accessKey, err = r.parseJWT(id.Access, verify, r.provider.Verify); err != nil {
		return fmt.Errorf("access token: %w", err)
	}
	return nil
}

// verifier is [idp.Provider.Verify] or [idp.Provider.VerifyIssued].
type verifier func(now time.Time, t *idp.JWT, secret string) (*idp.Key, error)

// parseJWT returns a token's claims, and its signing key if verify is set.
func (r *request) parseJWT(token string, verify bool, findKey verifier) (claims string, key *idp.Key, err error) {
	t, err := idp.ParseJWT(token)
	if err != nil {
		return "", nil, err
	}
	if !verify || !r.VerifySignature {
		return t.Claims, nil, nil
	}

	secret := ""
	if r.EnableHSSignatures {
		secret = r.clients[r.client].Secret
	}
	key, err = findKey(r.x.Start, t, secret)
	if err == nil {
		return t.Claims, key, nil
	}

	// A token from another issuer fails here, before its issuer is checked.
	issuer := gjson.Get(t.Claims, "iss").Str
	isForeign := issuer != "" && issuer != r.provider.Issuer && !slices.Contains(r.IssuersAllowed, issuer)
	if isForeign && !isOutage(err) {
		err = idp.Explain(err, "the token's issuer is %v, and the config's is %v; %v", issuer, r.provider.Issuer, reason.Plain(idp.Reason(err)))
	}
	return "", nil, err
}

// checkAccessTokenIssuer is checkIssuer, but also accepts the discovered access_token_issuer.
func (r *request) checkAccessTokenIssuer(issuer string, mustBeProvider bool) error {
	err := r.checkIssuer(issuer, mustBeProvider)
	if err != nil && !isOutage(err) && issuer != "" && len(r.IssuersAllowed) == 0 {
		if m, unknown := r.provider.Metadata(r.x.Start); unknown == nil && issuer == m.AccessTokenIssuer {
			return nil
		}
	}
	return err
}

// googleIssuer is the issuer that Google's tokens may also name without the scheme.
const googleIssuer = "https://accounts.google.com"

// checkIssuer applies issuers_allowed. If that list is empty and mustBeProvider is set, it requires the
// configured or the discovered issuer.
func (r *request) checkIssuer(issuer string, mustBeProvider bool) error {
	allowed := r.IssuersAllowed
	if len(allowed) == 0 {
		if !mustBeProvider || (issuer != "" && issuer == r.provider.Issuer) {
			return nil
		}
		m, err := r.provider.Metadata(r.x.Start)
		if err != nil && r.JWKSEndpoint == "" { // with jwks_endpoint set, the provider need not support discovery
			return err
		} else if err == nil {
			allowed = []string{m.Issuer}
			if m.Issuer == googleIssuer {
				allowed = append(allowed, strings.TrimPrefix(googleIssuer, "https://"))
			}
		}
	}

	if issuer == "" || !slices.Contains(allowed, issuer) {
		return r.wrongIssuer(issuer, allowed)
	}
	return nil
}

func (r *request) wrongIssuer(issuer string, allowed []string) error {
	err := fmt.Errorf("issuer %.200q is not allowed", issuer)
	switch {
	case len(r.IssuersAllowed) > 0:
		return idp.WrongIssuer(err, issuer, "issuers_allowed", allowed)
	case len(allowed) > 0:
		return idp.WrongIssuer(err, issuer, "the provider's discovery document", allowed)
	}
	return idp.WrongIssuer(err, issuer, "the config", []string{r.provider.Issuer})
}

// gatewayToken returns a token that the oauth2 plugin issued for this service, or nil.
func (r *request) gatewayToken(text string) *oauth2.Token {
	t, _ := r.x.View.ByKey(oauth2.Tokens, "access_token", text).(*oauth2.Token)
	if t == nil || (t.Service != nil && !r.x.RoutesToService(t.Service.ID)) {
		return nil
	}
	return t
}

// describeGatewayToken fills in id for a token issued by the oauth2 plugin, and synthesizes an
// introspection response with its claims.
func (r *request) describeGatewayToken(id *identity) error {
	t := r.gatewayToken(id.Access)
	id.Method = byKongOAuth2
	id.gatewayToken = t
	id.Expires = int64(t.ExpiresAt)
	id.Introspection = t.Claims(r.x.View, id.Access)[0]
	if id.Introspection == "" {
		return idp.ErrInactive
	}
	return nil
}

func (r *request) findOAuth2Application(t *oauth2.Token) *oauth2.Credential {
	c, _ := r.x.View.ByID(oauth2.Credentials, entity.RefID(t.Credential)).(*oauth2.Credential)
	return c
}
