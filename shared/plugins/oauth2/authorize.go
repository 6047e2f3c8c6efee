package oauth2

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// codeTTL is the lifetime of an authorization code, in seconds.
const codeTTL = 300

// setNoStore prevents caching of a response that contains secrets.
func setNoStore(x *pdk.Exchange) {
	x.Response.Header.Set("Cache-Control", "no-store")
	x.Response.Header.Set("Pragma", "no-cache")
}

// takeAuthorization handles the authorization endpoint. The login application calls it after the user consents,
// and the response gives the URI to redirect the browser to.
func (p *plugin) takeAuthorization(x *pdk.Exchange) error {
	in := readParameters(x)
	d, redirect, fragment := p.checkAuthorization(x, &in)
	state := in.get("state")
	p.take(x, d, func(response schema.Object) error { return respondWithRedirect(x, response, state, redirect, fragment) })
	return nil
}

// respondWithRedirect sends a response of the authorization endpoint. redirect and fragment are those of checkAuthorization.
func respondWithRedirect(x *pdk.Exchange, response schema.Object, state, redirect string, fragment bool) error {
	if state != "" {
		response["state"] = state
	}

	status := 200
	if response["error"] != nil {
		status = 400
	}

	setNoStore(x)
	why := takeReason(response)
	x.WithReason(why)
	if redirect == "" {
		return x.ExitJSON(status, response)
	}
	return x.ExitJSON(status, schema.Object{"redirect_uri": addRedirectParams(redirect, response, fragment)})
}

// checkAuthorization decides on an authorization request, and returns the
// redirect URI, which is "" for an unknown client. fragment reports whether the parameters belong in
// the URI's fragment instead of its query.
func (p *plugin) checkAuthorization(x *pdk.Exchange, in *parameters) (d decision, redirect string, fragment bool) {
	if ok, description := p.checkHTTPS(x); !ok {
		return refuse(withReason(errorResponse("access_denied", description), p.describeInsecure(x))), "", false
	}
	if !secretsEqual(in.get("provision_key"), p.ProvisionKey) {
		return refuse(invalidProvisionKey(in)), "", false
	}
	user := in.get("authenticated_userid")
	if strings.TrimSpace(user) == "" {
		return refuse(errorResponse("invalid_authenticated_userid", "Missing authenticated_userid parameter")), "", false
	}

	// If several checks fail, the last error is reported.
	var response schema.Object
	kind := in.get("response_type")
	codeGrant := kind == "code" && p.EnableAuthorizationCode
	implicitGrant := kind == "token" && p.EnableImplicitGrant
	if !codeGrant && !implicitGrant {
		response = withReason(errorResponse("unsupported_response_type", "Invalid response_type"), describeResponseType(x, kind))
	}
	scope, scopeErr := p.validateScope(in)
	if scopeErr != nil {
		response = p.invalidScope(x, in, scopeErr)
	}

	client := findClient(x, in.get("client_id"))
	if client == nil || len(client.RedirectURIs) == 0 {
		response = invalidClient(x, in.get("client_id"), client, true)
	} else {
		var ok bool
		if redirect, ok = redirectURI(client, in); !ok {
			redirect = client.RedirectURIs[0]
			response = invalidRedirect(x, client, in)
		}
	}

	challenge, method, reason := codeChallenge(in)
	switch {
	case reason != "":
		response = errorResponse("invalid_request", reason)
	case client != nil && challenge == "" && p.requiresPKCE(client):
		response = errorResponse("invalid_request", "code_challenge is required for "+client.ClientType+" clients")
	}

	if response != nil {
		return refuse(response), redirect, false
	}
	if kind == "token" {
		return p.grantToken(grant{client: client, service: p.boundServiceID(x), user: user, scope: scope}), redirect, true
	}

	code := schema.RandomString()
	body := schema.Object{
		"code": code, "credential": schema.Object{"id": client.ID}, "authenticated_userid": user, "scope": nullIfEmpty(scope),
		"challenge": nullIfEmpty(challenge), "challenge_method": nullIfEmpty(method), "plugin": schema.Object{"id": p.id}, "ttl": codeTTL,
	}
	if service := p.boundServiceID(x); service != "" {
		body["service"] = schema.Object{"id": service}
	}
	issue := func() (schema.Object, error) {
		return schema.Object{"code": code}, p.writeEntities(insertWrite(authorizationCodes, body))
	}
	return decision{client: client, issue: issue}, redirect, false
}

func errorResponse(code, description string) schema.Object {
	return schema.Object{"error": code, "error_description": description}
}

// nullIfEmpty converts "" to JSON null.
func nullIfEmpty(s string) any {
	if s == "" {
		return nil
	}
	return s
}

// boundServiceID returns the ID of the service that tokens are bound to, or "" for global tokens.
func (p *plugin) boundServiceID(x *pdk.Exchange) string {
	if p.GlobalCredentials || x.Service == nil {
		return ""
	}
	return x.Service.ID
}

// inheritedServiceID returns the service of a token that replaces a code or token of the given service,
// and whether this route may issue it. The choice of a backend never moves a grant to another service.
func (p *plugin) inheritedServiceID(x *pdk.Exchange, service string) (string, bool) {
	if p.GlobalCredentials {
		return "", true
	}
	return service, service == p.boundServiceID(x) || x.RoutesToService(service)
}

func findClient(x *pdk.Exchange, id string) *Credential {
	if id == "" {
		return nil
	}
	c, _ := x.View.ByKey(Credentials, "client_id", id).(*Credential)
	return c
}

// redirectURI returns the requested redirect URI, or the client's first one by default, and reports
// whether it is registered for the client.
func redirectURI(client *Credential, in *parameters) (string, bool) {
	want, present := in.lookup("redirect_uri")
	if !present {
		return client.RedirectURIs[0], true
	}
	return want, slices.Contains(client.RedirectURIs, want)
}

// requiresPKCE reports whether the client must use PKCE.
func (p *plugin) requiresPKCE(client *Credential) bool {
	switch client.ClientType {
	case public:
		return p.PKCE != "none"
	case confidential:
		return p.PKCE == "strict"
	}
	return false
}

// codeChallenge parses the PKCE parameters. method is "" if there is no challenge, and reason is set if
// they are invalid.
func codeChallenge(in *parameters) (challenge, method, reason string) {
	challenge, present := in.lookup("code_challenge")
	method, hasMethod := in.lookup("code_challenge_method")
	switch {
	case hasMethod && !present:
		return "", "", "code_challenge is required when code_method is present"
	case !present:
		return "", "", ""
	case hasMethod && !strings.EqualFold(method, "S256"):
		return "", "", "code_challenge_method is not supported, must be S256"
	}
	// Normalize to unpadded base64url.
	plain := strings.NewReplacer("+", "-", "/", "_").Replace(strings.TrimRight(challenge, "="))
	if b, err := base64.RawURLEncoding.DecodeString(plain); err == nil {
		challenge = base64.RawURLEncoding.EncodeToString(b)
	}
	return challenge, "S256", ""
}
