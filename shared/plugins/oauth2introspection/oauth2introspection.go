// Package oauth2introspection implements the oauth2-introspection plugin, which authenticates bearer tokens at
// an introspection endpoint (RFC 7662).
package oauth2introspection

import (
	"cmp"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/secrets/tokencache"
)

const (
	headerPrefix  = "X-Credential-"
	tokenArgument = "access_token"
)

// Plugin is the oauth2-introspection plugin.
var Plugin = &pdk.Plugin{
	Name:     "oauth2-introspection",
	Priority: 1700,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Traits: trait.Plugin{
		SendsSecrets:   trait.Nowhere,
		SecretAccess:   trait.Reads,
		Credentials:    secretNames,
		VerifiesTokens: true,
		Anonymous:      "config.anonymous",
	},
}

// secretNames implements trait.Plugin.Credentials.
func secretNames(json.RawMessage) trait.Credentials {
	return trait.Credentials{Read: []string{"Authorization", tokenArgument}}
}

type plugin struct {
	config
	log      hclog.Logger
	provider *idp.Provider
	cache    *idp.Cache[identity]
	scope    tokencache.Scope
	missing  *reason.Missing
	// forwardedClaims[i] is sent upstream in claimHeaders[i].
	forwardedClaims, claimHeaders []string
}

// identity is what a config derives from the response for an active token.
type identity struct {
	validity    idp.Validity
	credential  pdk.Credential
	distinction string
	label       string
	consumer    string
	headers     []pdk.Field
	response    string
}

// Claims implements pdk.ClaimSource.
func (id *identity) Claims(pdk.View, string) pdk.Claims { return pdk.Claims{id.response} }

func build(env pdk.Env, c config) (pdk.Phases, error) {
	key, err := pdk.SharedKey(c)
	if err != nil || env.Validating() {
		return pdk.Phases{}, err
	}

	p := &plugin{config: c, log: env.Logger().With("plugin_id", env.PluginID()), cache: idp.SharedCache[identity](env)}
	p.scope = p.scope.With(key)
	p.missing = reason.Bearer(tokenArgument).WithAnonymous(c.Anonymous)
	for name := range strings.FieldsSeq("Scope Client-ID Token-Type Exp Iat Nbf Sub Aud Iss Jti") {
		p.forward(strings.ReplaceAll(strings.ToLower(name), "-", "_"), name)
	}

	for _, name := range c.CustomClaims {
		p.forward(name, name)
	}

	server := idp.WithoutDiscovery(c.URL, c.Timeout, tlsclient.Verification{})
	server.Introspection = c.URL
	server.Keepalive = c.Keepalive > 0
	server.IdleTimeout = time.Duration(c.Keepalive) * time.Millisecond
	p.provider, err = idp.Shared(env, server)
	phases := pdk.Phases{Access: p.access, Vouches: p.claimHeaders}
	if !c.IntrospectRequest {
		phases.Login = &pdk.Login{Reads: []string{"Authorization", tokenArgument}, Writes: p.claimHeaders, Yields: c.Anonymous != ""}
	}
	return phases, err
}

func (p *plugin) forward(claim, headerSuffix string) {
	p.forwardedClaims = append(p.forwardedClaims, claim)
	p.claimHeaders = append(p.claimHeaders, headerPrefix+headerSuffix)
}

func (p *plugin) access(x *pdk.Exchange) error {
	auth.StripHeaders(x, p.claimHeaders...)
	if !p.RunOnPreflight && x.Request.Method == http.MethodOptions {
		return nil
	}
	return auth.Access(x, p.Anonymous, func(x *pdk.Exchange) (auth.Failure, error) {
		if err := p.authenticate(x); err != nil {
			return p.failureFor(x, err), nil
		}
		return auth.Failure{}, nil
	})
}

func (p *plugin) authenticate(x *pdk.Exchange) error {
	token, hide := findToken(x)
	if token == "" {
		return idp.NoCredential(x, p.missing)
	}

	lookup := idp.Lookup{Scope: p.scope.With(x.Workspace), Key: token}
	if p.IntrospectRequest {
		lookup.Scope = lookup.Scope.With(x.Request.Method).With(x.Request.Path)
	}
	id, err := p.cache.Find(x, lookup, func(*identity) bool { return true }, func() (idp.Entry[identity], error) { return p.introspect(x, token) })
	if err != nil {
		return err
	}
	if err := id.validity.Check(x.Start.Unix()); err != nil {
		return err
	}

	if p.HideCredentials {
		hide(x)
	}

	field := "username"
	if p.ConsumerBy == "client_id" {
		field = "custom_id"
	}
	idp.Admit(x, auth.ConsumerBy(x, id.consumer, field), id.credential)
	x.SetClaims(id, "")
	x.LabelCaller(id.label)
	x.DistinguishCaller("claims", id.distinction)
	for _, f := range id.headers {
		x.Request.Header.Set(f.Name, f.Value)
	}
	return nil
}

// findToken returns the token from the header, the query or the body, and a function that removes it.
func findToken(x *pdk.Exchange) (token string, hide func(*pdk.Exchange)) {
	if token, found := idp.CutBearer(x.Request.Header.Get("Authorization")); found {
		return token, func(x *pdk.Exchange) { x.HideHeader("Authorization") }
	}
	if escaped, _ := pdk.QueryValue(x.Request.RawQuery, tokenArgument); escaped != "" {
		return pdk.Unescape(&x.Text, escaped), func(x *pdk.Exchange) { x.HideQueryArg(tokenArgument) }
	}
	body := idp.BodyArguments(x)
	if body == nil {
		return "", nil
	}
	token, _, _ = body.Get(tokenArgument)
	return token, func(x *pdk.Exchange) {
		body.Del(tokenArgument)
		x.SetBody(body.Encode())
	}
}

func (p *plugin) introspect(x *pdk.Exchange, token string) (entry idp.Entry[identity], err error) {
	if err := idp.CheckSyntax(token); err != nil {
		return entry, err
	}
	call := idp.NewCall(x, &idp.Client{Authorization: p.Authorization})
	for name, value := range p.Headers {
		call.Header.Set(name, value)
	}
	if p.IntrospectRequest {
		call.Header.Set("X-Request-Http-Method", strings.Clone(x.Request.Method))
		call.Header.Set("X-Request-Path", strings.Clone(x.Request.Path))
	}
	claims, err := p.provider.IntrospectActive(call, token, p.Hint)
	if err != nil {
		return entry, err
	}
	if err := p.CheckKind(token, claims, p.Hint); err != nil {
		return entry, err
	}
	id, err := p.newIdentity(token, claims)
	if err != nil {
		return entry, err
	}
	until := cmp.Or(id.validity.Expires, math.MaxInt64)
	if p.TTL > 0 {
		until = min(until, x.Start.Unix()+int64(p.TTL))
	}

	bytes := tokencache.SizeOf[identity](token, claims, id.distinction, id.credential.Authority) + idp.SizeOfHeaders(id.headers)
	return idp.Entry[identity]{Value: id, Until: until, Bytes: bytes, Token: id.credential.Token}, nil
}

func (p *plugin) newIdentity(token, claims string) (*identity, error) {
	expires, expiresErr := idp.TimeClaim(claims, "exp")
	notBefore, notBeforeErr := idp.TimeClaim(claims, "nbf")
	id := &identity{validity: idp.Validity{NotBefore: notBefore, Expires: expires}, consumer: gjson.Get(claims, p.ConsumerBy).String()}
	id.credential, id.distinction = idp.Caller(token, p.URL, claims)
	id.response = claims
	id.label = idp.Label(token, claims)
	for i, name := range p.forwardedClaims {
		if value := idp.HeaderValue(idp.FindClaim([]string{name}, claims)); value != "" {
			id.headers = append(id.headers, pdk.Field{Name: p.claimHeaders[i], Value: value})
		}
	}
	return id, cmp.Or(expiresErr, notBeforeErr)
}

// failureFor returns the responses that the oauth2 plugin has for the same failures.
func (p *plugin) failureFor(x *pdk.Exchange, err error) auth.Failure {
	f := idp.BearerFailure(err, "service")
	switch {
	case errors.Is(err, idp.ErrUnavailable):
		p.cache.LogError(p.log, x, err)
	case errors.Is(err, idp.ErrNoCredential):
		f.Body = map[string]string{"error": "invalid_request", "error_description": "The access token is missing"}
	default:
		f.Body = map[string]string{"error": "invalid_token", "error_description": "The access token is invalid or has expired"}
	}
	return f
}
