package oauth2

import (
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Values of grant_type.
const (
	grantCode     = "authorization_code"
	grantClient   = "client_credentials"
	grantPassword = "password"
	grantRefresh  = "refresh_token"
)

// Length limits of a PKCE code verifier.
const (
	minVerifierLength = 43
	maxVerifierLength = 128
)

// takeTokenRequest handles the token endpoint.
func (p *plugin) takeTokenRequest(x *pdk.Exchange) error {
	in := readParameters(x)
	d, status, err := p.checkTokenRequest(x, &in)
	if err != nil {
		return p.respondUnavailable(x, err)
	}

	state := in.get("state")
	p.take(x, d, func(response schema.Object) error { return respondWithToken(x, response, state, status) })
	return nil
}

// respondWithToken sends a response of the token endpoint. status is that of checkTokenRequest.
func respondWithToken(x *pdk.Exchange, response schema.Object, state string, status int) error {
	why := takeReason(response)
	if state != "" {
		response["state"] = state
	}

	setNoStore(x)
	switch {
	case response["error"] == nil:
		status = 200
	case status == 401:
		x.Response.Header.Set("WWW-Authenticate", `Basic realm="OAuth2.0"`)
	default:
		status = 400
	}
	return x.WithReason(why).ExitJSON(status, response)
}

// checkTokenRequest decides on a token request. status is 401 if the
// client sent invalid credentials in the auth header, and 0 otherwise.
func (p *plugin) checkTokenRequest(x *pdk.Exchange, in *parameters) (d decision, status int, err error) {
	if ok, description := p.checkHTTPS(x); !ok {
		return refuse(withReason(errorResponse("access_denied", description), p.describeInsecure(x))), 0, nil
	}

	var response schema.Object // the last error
	kind := in.get("grant_type")
	switch {
	case kind == grantCode, kind == grantRefresh:
	case kind == grantClient && p.EnableClientCredentials, kind == grantPassword && p.EnablePasswordGrant:
	default:
		response = withReason(errorResponse("unsupported_grant_type", "Invalid grant_type"), describeGrantType(x, kind))
	}

	id, secret, fromHeader := p.clientCredentials(x, in)
	client := findClient(x, id)
	rejectClient := func() {
		response = invalidClient(x, id, client, kind != grantClient)
		if fromHeader {
			status = 401
		}
	}

	if kind != grantClient {
		if client == nil || len(client.RedirectURIs) == 0 {
			rejectClient()
		} else if _, ok := redirectURI(client, in); !ok {
			response = invalidRedirect(x, client, in)
		}
	}

	if client != nil {
		switch client.ClientType {
		case public:
			if strings.TrimSpace(secret) != "" {
				response = errorResponse("invalid_request", "client_secret is disallowed for public clients")
			}
		default:
			valid, err := p.checkSecret(client, secret)
			if err != nil {
				return d, 0, err
			}
			if !valid {
				rejectClient()
			}
		}
	}
	if response != nil {
		return refuse(response), status, nil
	}

	switch kind {
	case grantCode:
		d = p.codeGrant(x, in, client)
	case grantClient:
		d = p.clientCredentialsGrant(x, in, client)
	case grantPassword:
		d = p.passwordGrant(x, in, client)
	case grantRefresh:
		d = p.refreshGrant(x, in, client)
	}
	return d, 0, nil
}

// clientCredentials returns the client ID and secret from the parameters or from Basic authentication.
// A public client sends only an ID.
func (p *plugin) clientCredentials(x *pdk.Exchange, in *parameters) (id, secret string, fromHeader bool) {
	id, present := in.lookup("client_id")
	secret, hasSecret := in.lookup("client_secret")
	if present && hasSecret {
		return id, secret, false
	}

	if name := x.Request.Header.ResolveName(p.AuthHeaderName); x.Request.Header.Has(name) {
		text := strings.TrimSpace(x.Request.Header.Get(name))
		if len(text) < 5 || !strings.EqualFold(text[:5], "basic") {
			return "", "", true
		}
		b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimSpace(text[5:]), "="))
		if err != nil {
			return "", "", true
		}
		id, secret, _ = strings.Cut(string(b), ":")
		return id, secret, true
	}

	return id, "", false
}

func (p *plugin) codeGrant(x *pdk.Exchange, in *parameters, client *Credential) decision {
	invalid := errorResponse("invalid_request", "Invalid code")
	var code *authorizationCode
	if text := in.get("code"); text != "" {
		code, _ = x.View.ByKey(authorizationCodes, "code", text).(*authorizationCode)
	}
	switch {
	case code == nil:
		return refuse(withReason(invalid, "the code is missing, unknown, expired or already redeemed"))
	case ttlExpired(x, code.ExpiresAt):
		return refuse(withReason(invalid, describeExpired(x, "code", code.ExpiresAt)))
	case entity.RefID(code.Credential) != client.ID:
		return refuse(withReason(invalid, "the code was issued to another application"))
	}

	service, ok := p.inheritedServiceID(x, entity.RefID(code.Service))
	if !ok {
		return refuse(withReason(invalid, "the code was issued for another service"))
	}
	if code.ChallengeMethod != "" || p.requiresPKCE(client) {
		if errResponse := verifyPKCE(in, code); errResponse != nil {
			return refuse(errResponse)
		}
	}
	if plugin := entity.RefID(code.Plugin); p.GlobalCredentials && plugin != "" && plugin != p.id {
		return refuse(withReason(invalid, "the code was issued by another oauth2 plugin"))
	}

	g := grant{client: client, service: service, user: code.AuthenticatedUserID, scope: code.Scope, refreshable: true}
	return p.redeem(g, deleteWrite(authorizationCodes, code.ID), withReason(invalid, "a concurrent request redeemed the code"))
}

// verifyPKCE checks the code verifier against the code's challenge. It returns an error response, or
// nil.
func verifyPKCE(in *parameters, code *authorizationCode) schema.Object {
	verifier, present := in.lookup("code_verifier")
	switch {
	case !present:
		return errorResponse("invalid_request", "code_verifier is required for PKCE authorization requests")
	case verifier == "" && !in.isSingleString("code_verifier"):
		return errorResponse("invalid_request", "code_verifier is not a string")
	case len(verifier) < minVerifierLength || len(verifier) > maxVerifierLength:
		return errorResponse("invalid_request", "code_verifier must be between 43 and 128 characters")
	}
	sum := sha256.Sum256([]byte(verifier))
	if code.Challenge == "" || !secretsEqual(base64.RawURLEncoding.EncodeToString(sum[:]), code.Challenge) {
		return withReason(errorResponse("invalid_grant", "Invalid code"), "the SHA-256 of code_verifier is not the code's code_challenge")
	}
	return nil
}

func (p *plugin) clientCredentialsGrant(x *pdk.Exchange, in *parameters, client *Credential) decision {
	user, present := in.lookup("authenticated_userid")
	switch {
	case present && !secretsEqual(in.get("provision_key"), p.ProvisionKey):
		return refuse(invalidProvisionKey(in))
	case client == nil:
		id, _, _ := p.clientCredentials(x, in)
		return refuse(invalidClient(x, id, nil, false))
	}
	scope, scopeErr := p.validateScope(in)
	if scopeErr != nil {
		return refuse(p.invalidScope(x, in, scopeErr))
	}
	return p.grantToken(grant{client: client, service: p.boundServiceID(x), user: user, scope: scope})
}

func (p *plugin) passwordGrant(x *pdk.Exchange, in *parameters, client *Credential) decision {
	user := in.get("authenticated_userid")
	switch {
	case !secretsEqual(in.get("provision_key"), p.ProvisionKey):
		return refuse(invalidProvisionKey(in))
	case strings.TrimSpace(user) == "":
		return refuse(errorResponse("invalid_authenticated_userid", "Missing authenticated_userid parameter"))
	}
	scope, scopeErr := p.validateScope(in)
	if scopeErr != nil {
		return refuse(p.invalidScope(x, in, scopeErr))
	}
	return p.grantToken(grant{client: client, service: p.boundServiceID(x), user: user, scope: scope, refreshable: true})
}

func (p *plugin) refreshGrant(x *pdk.Exchange, in *parameters, client *Credential) decision {
	invalid := errorResponse("invalid_request", "Invalid refresh_token")
	var old *Token
	if text := in.get("refresh_token"); text != "" {
		old, _ = x.View.ByKey(Tokens, "refresh_token", text).(*Token)
	}
	if old == nil {
		return refuse(withReason(invalid, "the refresh token is missing, unknown, expired or already redeemed"))
	}
	if ttlExpired(x, old.ExpiresAt) {
		return refuse(withReason(invalid, describeExpired(x, "refresh token", old.ExpiresAt)))
	}

	service, ok := p.inheritedServiceID(x, entity.RefID(old.Service))
	if !ok {
		return refuse(withReason(invalid, "the refresh token was issued for another service"))
	}
	if entity.RefID(old.Credential) != client.ID {
		return refuse(withReason(errorResponse("invalid_client", "Invalid client authentication"), "the refresh token was issued to another application"))
	}
	if slices.ContainsFunc(strings.Fields(old.Scope), func(s string) bool { return !p.allowsScope(s) }) {
		why := reason.Format(&x.Text, "the refresh token has the scope %v, but scopes has %v", old.Scope, p.Scopes)
		return refuse(withReason(errorResponse("invalid_scope", "Scope mismatch"), why))
	}

	g := grant{client: client, service: service, user: old.AuthenticatedUserID, scope: old.Scope, refreshable: true}
	g.id = refreshedID(old.ID)
	if p.ReuseRefreshToken {
		g.id = old.ID
		g.refresh = old.RefreshToken
	}

	return p.redeem(g, deleteWrite(Tokens, old.ID), withReason(invalid, "a concurrent request redeemed the refresh token"))
}
