// Package oauth2 implements the oauth2 plugin: an authorization server (the four grants of RFC 6749,
// refresh tokens and PKCE) in front of a service, which also validates its bearer tokens. It defines
// the entities oauth2_credentials (client applications), oauth2_tokens and oauth2_authorization_codes.
//
// The plugin serves POST requests to paths that end in /oauth2/authorize or /oauth2/token; all other
// requests need a token. The endpoints check a request in the access phase, and issue nothing before the phase Serve, so that
// limits and the suspension of the application's consumer apply.
//
// Tokens and codes are entities. A node writes them through the control plane
// and responds once the connected nodes have applied the write, so a token is immediately valid on
// every node. If a code or refresh token is redeemed on two nodes concurrently, only one succeeds.
// While the control plane is unreachable, the endpoints return 503 with the error
// temporarily_unavailable, and existing tokens remain valid.
package oauth2

import (
	"encoding/json"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/bodyargs"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/logincache"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// Headers that pass the token's scope and user to the upstream.
const (
	headerScope  = "X-Authenticated-Scope"
	headerUserID = "X-Authenticated-UserId"
)

// Plugin is the oauth2 plugin.
var Plugin = &pdk.Plugin{
	Name:     "oauth2",
	Priority: 1400,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Entities: []*entity.Def{Credentials, Tokens, authorizationCodes},
	Traits: trait.Plugin{
		SendsSecrets:   trait.Nowhere,
		SecretAccess:   trait.Reads,
		Credentials:    secretNames,
		VerifiesTokens: true,
		Proof:          "config.provision_key",
		Anonymous:      "config.anonymous",
	},
}

// secretNames implements trait.Plugin.Credentials.
func secretNames(config json.RawMessage) trait.Credentials {
	return trait.Credentials{
		Read:  append(trait.ConfigNames(config, "auth_header_name"), "access_token", "refresh_token", "client_secret", "provision_key"),
		Local: []string{"code", "code_verifier", "password"},
	}
}

type config struct {
	Scopes                        []string `json:"scopes"`
	MandatoryScope                bool     `json:"mandatory_scope"`
	ProvisionKey                  string   `json:"provision_key"`
	TokenExpiration               float64  `json:"token_expiration"`
	EnableAuthorizationCode       bool     `json:"enable_authorization_code"`
	EnableImplicitGrant           bool     `json:"enable_implicit_grant"`
	EnableClientCredentials       bool     `json:"enable_client_credentials"`
	EnablePasswordGrant           bool     `json:"enable_password_grant"`
	HideCredentials               bool     `json:"hide_credentials"`
	AcceptHTTPIfAlreadyTerminated bool     `json:"accept_http_if_already_terminated"`
	Anonymous                     string   `json:"anonymous"`
	GlobalCredentials             bool     `json:"global_credentials"`
	AuthHeaderName                string   `json:"auth_header_name"`
	RefreshTokenTTL               float64  `json:"refresh_token_ttl"`
	ReuseRefreshToken             bool     `json:"reuse_refresh_token"`
	PKCE                          string   `json:"pkce"`
	Realm                         string   `json:"realm"`
}

type plugin struct {
	config
	id      string
	control pdk.Control
	hashes  *logincache.Hashes
	attempt func(x *pdk.Exchange) (auth.Failure, error)
	missing *reason.Missing
	missingToken, invalidToken,
	globalToken auth.Failure
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, id: env.PluginID(), control: env.Control(), hashes: logincache.SharedHashes(env)}
	if p.AuthHeaderName == "" {
		p.AuthHeaderName = "authorization"
	}

	sources := reason.Sources{Headers: []string{p.AuthHeaderName}, Scheme: "Bearer", Query: []string{"access_token"}, Body: []string{"access_token"}}
	p.missing = reason.NewMissing("token", sources).WithAnonymous(c.Anonymous)
	const invalid = "The access token is invalid or has expired"
	p.missingToken = unauthorized("invalid_request", "The access token is missing", challenge(c.Realm, "", ""))
	p.invalidToken = unauthorized("invalid_token", invalid, challenge(c.Realm, "invalid_token", invalid))

	p.globalToken = unauthorized(
		"invalid_token",
		"The access token is global, but the current plugin is configured without 'global_credentials'",
		p.invalidToken.Challenge,
	)

	p.attempt = p.authenticate // store the method value once, to avoid an allocation per request
	c.ProvisionKey = ""        // each config generates its own
	key, err := pdk.SharedKey(c)
	login := &pdk.Login{
		Key:    key,
		Reads:  []string{p.AuthHeaderName, "access_token"},
		Writes: []string{headerScope, headerUserID},
		Yields: c.Anonymous != "",
		Covers: covers,
	}
	return pdk.Phases{Access: p.access, Login: login}, err
}

// errorBody is the JSON body of an OAuth 2.0 error response.
type errorBody struct {
	Error       string `json:"error"`
	Description string `json:"error_description"`
}

func unauthorized(code, description, challenge string) auth.Failure {
	return auth.Failure{Status: 401, Body: errorBody{code, description}, Challenge: challenge}
}

// challenge builds a WWW-Authenticate value. As in Kong, its parameters are not separated by commas.
func challenge(realm, code, description string) string {
	var parts []string
	if realm != "" {
		parts = append(parts, `realm="`+auth.QuoteRealm(realm)+`"`)
	}
	if code != "" {
		parts = append(parts, `error="`+code+`"`)
	}
	if description != "" {
		parts = append(parts, `error_description="`+description+`"`)
	}
	return strings.TrimSuffix("Bearer "+strings.Join(parts, " "), " ")
}

func (p *plugin) access(x *pdk.Exchange) error {
	path := strings.TrimSuffix(x.Request.Path, "/")
	switch {
	case strings.HasSuffix(path, "/oauth2/token"):
		if x.Request.Method != "POST" {
			return p.methodNotAllowed(x, "token")
		}
		return p.takeTokenRequest(x)
	case strings.HasSuffix(path, "/oauth2/authorize"):
		if x.Request.Method != "POST" {
			return p.methodNotAllowed(x, "authorization")
		}
		return p.takeAuthorization(x)
	}

	if auth.Skips(x, p.Anonymous) {
		if p.HideCredentials {
			p.hideUnusedToken(x)
		}
		p.stripTokenHeaders(x)
		return nil
	}

	err := auth.Access(x, p.Anonymous, p.attempt)
	if x.Credential == (pdk.Credential{}) {
		p.stripTokenHeaders(x)
	}
	return err
}

// covers reports whether the token of a parent request is valid for a subrequest, which the plugin would not
// respond to itself.
func covers(x *pdk.Exchange, parent pdk.Credential) bool {
	path := strings.TrimSuffix(x.Request.Path, "/")
	if strings.HasSuffix(path, "/oauth2/token") || strings.HasSuffix(path, "/oauth2/authorize") {
		return false
	}
	token, ok := x.View.ByKey(Tokens, "access_token", parent.Secret).(*Token)
	return ok && (token.Service == nil || x.RoutesToService(token.Service.ID))
}

// stripTokenHeaders removes client-supplied token headers from a request that this plugin did not
// authenticate.
func (p *plugin) stripTokenHeaders(x *pdk.Exchange) {
	x.Request.Header.Del(headerScope)
	x.Request.Header.Del(headerUserID)
}

func (p *plugin) methodNotAllowed(x *pdk.Exchange, endpoint string) error {
	text := "The HTTP method " + x.Request.Method + " is invalid for the " + endpoint + " endpoint"
	x.Response.Header.Set("WWW-Authenticate", challenge(p.Realm, "invalid_method", strings.ReplaceAll(text, `"`, `'`)))
	return x.WithReason("the "+endpoint+" endpoint accepts only POST").ExitJSON(405, errorBody{"invalid_method", text})
}

// authenticate validates the request's access token and sets the consumer.
func (p *plugin) authenticate(x *pdk.Exchange) (auth.Failure, error) {
	text := p.findToken(x)
	if text == "" {
		return p.missingToken.WithReason(p.missing.Reason(x)), nil
	}

	token, _ := x.View.ByKey(Tokens, "access_token", text).(*Token)
	if token == nil {
		return p.invalidToken.WithReason(describeUnknownToken(x, text)), nil
	}
	if ttlExpired(x, token.ExpiresAt) {
		return p.invalidToken.WithReason(describeExpired(x, "token", token.ExpiresAt)), nil
	}

	bound := entity.RefID(token.Service)
	switch {
	case bound == "" && !p.GlobalCredentials:
		return p.globalToken.WithReason("the token was issued for all services, but global_credentials is false"), nil
	case bound != "" && !x.RoutesToService(bound):
		return p.invalidToken.WithReason(reason.Format(&x.Text, "the token was issued for service %v, which is not this route's", bound)), nil
	case token.ExpiresIn > 0 && x.Start.UnixMilli() > (token.CreatedAt+token.ExpiresIn)*1000:
		return p.invalidToken.WithReason(describeExpired(x, "token", float64(token.CreatedAt+token.ExpiresIn))), nil
	}

	client, _ := x.View.ByID(Credentials, entity.RefID(token.Credential)).(*Credential)
	if client == nil {
		return p.invalidToken.WithReason("the token's application does not exist"), nil
	}
	consumer := auth.Consumer(x, entity.RefID(client.Consumer))
	if consumer == nil {
		return p.invalidToken.WithReason("the application's consumer does not exist"), nil
	}

	auth.Succeed(x, consumer, pdk.Credential{ID: client.ID, ConsumerID: consumer.ID, Key: client.ClientID, Secret: text, Entity: client})
	x.SetClaims(token, "")
	// The consumer is the application, which acts for many users.
	x.LabelCaller(token.AuthenticatedUserID)
	x.DistinguishCaller(headerUserID, token.AuthenticatedUserID)
	x.DistinguishCaller(headerScope, token.Scope)
	setOrDel(&x.Request.Header, headerScope, token.Scope)
	setOrDel(&x.Request.Header, headerUserID, token.AuthenticatedUserID)
	return auth.Failure{}, nil
}

func setOrDel(h *pdk.Header, name, value string) {
	if value == "" {
		h.Del(name)
		return
	}
	h.Set(name, auth.HeaderValue(value))
}

// ttlExpired reports whether an entity's TTL has passed. An expired entity remains visible until the
// control plane deletes it.
func ttlExpired(x *pdk.Exchange, expiresAt float64) bool {
	return expiresAt > 0 && float64(x.Start.UnixMilli()) >= expiresAt*1000
}

// findToken returns the request's access token, or "". If the auth header is present, the query and
// body are not searched. The scheme in the header is optional.
func (p *plugin) findToken(x *pdk.Exchange) string {
	h := &x.Request.Header
	if name := h.ResolveName(p.AuthHeaderName); h.Has(name) {
		text := h.Get(name)
		scheme, rest, _ := strings.Cut(strings.TrimSpace(text), " ")
		rest = strings.TrimSpace(rest)
		oneWord := rest != "" && !strings.ContainsAny(rest, " \t")
		if oneWord && (pdk.EqualFold(scheme, "bearer") || pdk.EqualFold(scheme, "token")) {
			if p.HideCredentials {
				x.HideHeader(name)
			}
			return rest
		}
		if p.HideCredentials {
			p.removeTokenParameter(x)
			if x.View.ByKey(Tokens, "access_token", text) != nil { // any other value may be another kind of credential
				x.HideHeader(name)
			}
		}
		return text
	}

	text, ok := findParameter(x, "access_token")
	if ok && p.HideCredentials {
		p.removeTokenParameter(x)
	}
	return text
}

// hideUnusedToken hides an issued token in a request that needs none. Any other may be another plugin's credential.
func (p *plugin) hideUnusedToken(x *pdk.Exchange) {
	name := x.Request.Header.ResolveName(p.AuthHeaderName)
	value := x.Request.Header.Get(name)
	withoutScheme := value[strings.LastIndexByte(value, ' ')+1:]
	if value != "" && x.View.ByKey(Tokens, "access_token", withoutScheme) != nil {
		x.HideHeader(name)
	}
	if text, ok := findParameter(x, "access_token"); ok && x.View.ByKey(Tokens, "access_token", text) != nil {
		p.removeTokenParameter(x)
	}
}

// removeTokenParameter removes access_token from the query and from a form body.
func (p *plugin) removeTokenParameter(x *pdk.Exchange) {
	x.HideQueryArg("access_token")
	if x.Request.Method != "GET" && strings.Contains(x.Request.Header.Get("Content-Type"), "application/x-www-form-urlencoded") {
		body := bodyargs.Read(x, maxBody)
		if body == nil {
			return
		}
		if deleted := body.Del("access_token"); deleted {
			x.SetBody(body.Encode())
		}
	}
}
