package aimcpoauth2

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/secrets/tokencache"
)

// maxCacheSeconds bounds how long an introspected token outlives its revocation.
const maxCacheSeconds = 300

// identity is what a config derives from a token. For an exchanged token, only the upstream field is set.
type identity struct {
	upstream upstreamToken
	// key is the key of issuer that signed the token, or nil.
	key    *idp.Key
	issuer *idp.Provider

	validity    idp.Validity
	credential  pdk.Credential
	distinction string
	label       string
	consumer    string
	groups      []string
	headers     []pdk.Field
}

// Claims implements pdk.ClaimSource. They are those of the client's token, also after an exchange.
func (id *identity) Claims(pdk.View, string) pdk.Claims { return pdk.Claims{id.upstream.claims} }

// upstreamToken is a token as the upstream and later plugins get it.
type upstreamToken struct{ authorization, claims string }

func (id *identity) cachedUntil(until int64) idp.Entry[identity] {
	token := id.credential.Token
	bytes := tokencache.SizeOf[identity](token, id.upstream.authorization, id.upstream.claims, id.distinction, id.credential.Authority)
	bytes += tokencache.SizeOfList(id.groups) + idp.SizeOfHeaders(id.headers)
	return idp.Entry[identity]{Value: id, Until: until, Bytes: bytes, Token: token}
}

func (p *plugin) findIdentity(x *pdk.Exchange, l idp.Lookup, load func() (idp.Entry[identity], error)) (*identity, error) {
	trusted := func(id *identity) bool {
		return id.key == nil || (slices.Contains(p.issuers, id.issuer) && id.issuer.Trusts(x.Start, id.key))
	}
	return p.cache.Find(x, l, trusted, load)
}

func (p *plugin) verify(x *pdk.Exchange, token string) (entry idp.Entry[identity], err error) {
	if err := idp.CheckSyntax(token); err != nil {
		return entry, err
	}
	check := p.verifySignature
	if p.introspector != nil {
		check = p.introspect
	}
	id, err := check(x, token)
	if err != nil {
		return entry, err
	}
	if p.introspector != nil && !p.CacheIntrospection {
		return id.cachedUntil(0), nil
	}
	return id.cachedUntil(x.Start.Unix() + maxCacheSeconds), nil
}

func (p *plugin) verifySignature(x *pdk.Exchange, token string) (*identity, error) {
	t, err := idp.ParseJWT(token)
	if err != nil {
		return nil, err
	}

	index, err := p.findIssuer(t.Claims)
	if err != nil {
		return nil, err
	}

	id, err := p.newIdentity(token, t.Claims)
	if err != nil {
		return nil, err
	}
	if id.validity.Expires == 0 {
		return nil, errors.New("the token has no exp claim")
	}

	id.issuer = p.issuers[index]
	id.key, err = id.issuer.Verify(x.Start, t, "")
	return id, err
}

func (p *plugin) introspect(x *pdk.Exchange, token string) (*identity, error) {
	call := p.newCall(x, p.client())
	for name, value := range p.Headers {
		call.Header.Set(name, value)
	}
	call.Args.Set("token_type_hint", "access_token")
	for name, value := range p.Args {
		call.Args.Set(name, value)
	}
	claims, err := p.introspector.IntrospectActive(call, token, "")
	if err != nil {
		return nil, err
	}
	if _, err := p.findIssuer(claims); err != nil && gjson.Get(claims, "iss").Exists() {
		return nil, err
	}
	return p.newIdentity(token, claims)
}

// findIssuer returns the index of the token's issuer in authorization_servers.
func (p *plugin) findIssuer(claims string) (int, error) {
	issuer := gjson.Get(claims, "iss").Str
	index := slices.IndexFunc(p.Servers, func(server string) bool { return sameURL(server, issuer) })
	if index < 0 {
		return 0, idp.WrongIssuer(fmt.Errorf("issuer %.200q is not in authorization_servers", issuer), issuer, "authorization_servers", p.Servers)
	}
	return index, nil
}

// checkPurpose checks the audience and the kind of a token.
func (p *plugin) checkPurpose(token, claims string) error {
	audiences := gjson.Get(claims, "aud").Array()
	isResource := func(audience gjson.Result) bool { return sameURL(audience.Str, p.Resource) }
	isExtra := func(audience gjson.Result) bool { return slices.Contains(p.ExtraAudiences, audience.Str) }
	forResource := p.AnyAudience || slices.ContainsFunc(audiences, isResource)
	if !forResource && !slices.ContainsFunc(audiences, isExtra) {
		err := errors.New("the token's audience is not the resource or in extra_audiences")
		return idp.Mismatch(err, []string{"aud"}, idp.ClaimValues(gjson.Get(claims, "aud")),
			"resource or extra_audiences", append([]string{p.Resource}, p.ExtraAudiences...))
	}
	if p.introspector != nil {
		return p.CheckKind(token, claims, p.Args["token_type_hint"])
	}
	// An application's ID is also the audience of its ID tokens.
	policy := idp.TokenPolicy{RequireAccessToken: p.RequireAccessToken || !forResource}
	return policy.CheckKind(token, "", "")
}

func (p *plugin) newIdentity(token, claims string) (*identity, error) {
	if err := p.checkPurpose(token, claims); err != nil {
		return nil, err
	}

	expires, expiresErr := idp.TimeClaim(claims, "exp")
	notBefore, notBeforeErr := idp.TimeClaim(claims, "nbf")
	id := &identity{
		upstream: upstreamToken{authorization: "Bearer " + token, claims: claims},
		validity: idp.Validity{NotBefore: notBefore, Expires: expires, Leeway: p.Leeway},
		groups:   idp.ClaimValues(idp.FindClaim(p.GroupsClaim, claims)),
	}

	if name := idp.FindClaim(p.ConsumerClaim, claims); name.Type == gjson.String || name.Type == gjson.Number {
		id.consumer = name.String()
	}

	id.credential, id.distinction = idp.Caller(token, cmp.Or(p.Introspection, p.MTLSIntrospection), claims)
	id.label = idp.Label(token, claims)
	id.credential.Key = idp.HeaderValue(idp.FindClaim(p.CredentialClaim, claims))
	id.credential.ID = cmp.Or(id.credential.Key, id.credential.ID)

	for _, h := range p.UpstreamHeaders {
		if value := idp.HeaderValue(idp.FindClaim(h.Path, claims)); value != "" {
			id.headers = append(id.headers, pdk.Field{Name: h.Header, Value: value})
		}
	}
	return id, cmp.Or(expiresErr, notBeforeErr)
}
