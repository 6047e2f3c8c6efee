// Package jwt implements the jwt plugin, which authenticates consumers by JSON Web Token, and defines
// the jwt_secrets entity. golang-jwt verifies signatures; this package finds the token and its
// credential and checks the claims, with Kong's error messages.
package jwt

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/secrets/tokencache"
	"github.com/sluice-gateway/sluice/shared/secrets/websession"
)

// Plugin is the jwt plugin.
var Plugin = &pdk.Plugin{
	Name:     "jwt",
	Priority: 1450,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Entities: []*entity.Def{Credentials},
	Traits: trait.Plugin{
		SendsSecrets:   trait.Nowhere,
		SecretAccess:   trait.Blind,
		Credentials:    secretNames,
		VerifiesTokens: true,
		Anonymous:      "config.anonymous",
	},
}

// secretNames implements trait.Plugin.Credentials.
func secretNames(config json.RawMessage) trait.Credentials {
	return trait.Credentials{Read: trait.ConfigNames(config, "header_names", "uri_param_names")}
}

type config struct {
	URIParamNames     []string `json:"uri_param_names"`
	CookieNames       []string `json:"cookie_names"`
	KeyClaimName      string   `json:"key_claim_name"`
	SecretIsBase64    bool     `json:"secret_is_base64"`
	ClaimsToVerify    []string `json:"claims_to_verify"`
	Anonymous         string   `json:"anonymous"`
	RunOnPreflight    bool     `json:"run_on_preflight"`
	MaximumExpiration float64  `json:"maximum_expiration"`
	HeaderNames       []string `json:"header_names"`
	Realm             string   `json:"realm"`
}

type plugin struct {
	config
	attempt func(x *pdk.Exchange) (auth.Failure, error)
	missing *reason.Missing
	noToken auth.Failure
	scope   tokencache.Scope
	tokens  *tokencache.Cache[verifiedToken]
	keys    *tokencache.Cache[any] // parsed public keys by their PEM text
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{
		config: c,
		scope:  tokencache.Scope(0).With(c.KeyClaimName).With(strconv.FormatBool(c.SecretIsBase64)),
		tokens: tokencache.Shared[verifiedToken](env, "tokens"),
		keys:   tokencache.Shared[any](env, "keys"),
	}
	sources := reason.Sources{Headers: c.HeaderNames, Scheme: "Bearer", Query: c.URIParamNames, Cookies: c.CookieNames}
	p.missing = reason.NewMissing("token", sources).WithAnonymous(c.Anonymous)
	p.noToken = p.failure("Unauthorized", false)
	p.attempt = p.authenticate
	login := &pdk.Login{Reads: slices.Concat(c.HeaderNames, c.URIParamNames), Yields: c.Anonymous != ""}
	if len(c.CookieNames) > 0 {
		login.Reads = append(login.Reads, "Cookie")
	}
	return pdk.Phases{Access: p.access, Login: login}, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	if !p.RunOnPreflight && x.Request.Method == "OPTIONS" {
		return nil
	}
	return auth.Access(x, p.Anonymous, p.attempt)
}

// errorBody is the body of a 401 response. Unlike those of other plugins, it has no request ID.
type errorBody struct {
	Message string `json:"message"`
}

// failure returns a 401 failure. If hasToken is set, the challenge includes error="invalid_token".
func (p *plugin) failure(message string, hasToken bool) auth.Failure {
	challenge := auth.Challenge("Bearer", p.Realm)
	if hasToken {
		challenge += ` error="invalid_token"`
	}
	return auth.Failure{Status: 401, Message: message, Body: errorBody{message}, Challenge: challenge}
}

func (p *plugin) authenticate(x *pdk.Exchange) (auth.Failure, error) {
	text, count := p.findToken(x)
	switch {
	case count > 1:
		return p.failure("Multiple tokens provided", true).
			WithReason(reason.Format(&x.Text, "different tokens in the request: expected one, but got %v", p.missing.Arrived(x))), nil
	case count == 0:
		return p.noToken.WithReason(p.missing.Reason(x)), nil
	}

	// A cache hit is valid only if the credential is unchanged. Entities are immutable, so comparing
	// pointers detects an edit or a deletion.
	scope := p.scope.With(x.Workspace)
	token, hit := p.tokens.Get(scope, text)
	if !hit || x.View.ByKey(Credentials, "key", token.credential.Key) != token.credential {
		var refused refusal
		token, refused = p.verify(x, text)
		if refused.message != "" {
			return p.failure(refused.message, true).WithReason(refused.reason), nil
		}
		p.tokens.Store(scope, tokencache.Item[verifiedToken]{
			Token:   strings.Clone(text),
			Value:   token,
			Expires: token.cacheUntil(x.Start),
			Bytes:   len(token.user),
			Cheap:   true,
		})
	}

	c := token.credential
	if claimErrors := p.checkTimes(token, x.Start); claimErrors != nil {
		f := p.failure("", true)
		f.Body = claimErrors // one message per claim
		f.Reason = p.describeTimes(x, token, claimErrors)
		return f, nil
	}

	consumer := auth.Consumer(x, c.Consumer.ID)
	if consumer == nil {
		return p.failure(fmt.Sprintf("Could not find consumer for '%s=%s'", p.KeyClaimName, c.Key), true).
			WithReason("the credential's consumer does not exist"), nil
	}
	auth.Succeed(x, consumer, pdk.Credential{ID: c.ID, ConsumerID: consumer.ID, Key: c.Key, Token: text, Entity: c})
	x.SetClaims(c, text)
	x.LabelCaller(token.label(x, consumer))
	return auth.Failure{}, nil
}

// label returns the token's user after the consumer that vouches for it, such as "auth0/alice", or "" if the token
// names nobody else. A consumer that signs its own tokens can put any name into them.
func (t *verifiedToken) label(x *pdk.Exchange, consumer *entity.Consumer) string {
	switch t.user {
	case "", t.credential.Key, consumer.Username, consumer.CustomID, consumer.ID:
		return ""
	}
	return x.Text.Concat(cmp.Or(consumer.Username, consumer.CustomID, consumer.ID), "/", t.user)
}

// findToken returns the request's token and the number of distinct tokens found.
func (p *plugin) findToken(x *pdk.Exchange) (token string, count int) {
	add := func(t string) {
		t = strings.TrimSpace(t)
		if t != "" && t != token {
			token = t
			count++
		}
	}

	q := &x.Request
	for _, name := range p.URIParamNames {
		raw := q.RawQuery
		if pdk.QueryCount(raw, name) == 0 {
			continue
		}
		for arg, rest, ok := pdk.NextArg(raw); ok; arg, rest, ok = pdk.NextArg(rest) {
			if pdk.Unescape(&x.Text, arg.Name) == name && arg.HasValue {
				add(pdk.Unescape(&x.Text, arg.Value))
			}
		}
	}

	for _, name := range p.CookieNames {
		add(websession.CookieFold(&q.Header, name))
	}
	for _, name := range p.HeaderNames {
		const scheme = "bearer "
		if v := strings.TrimSpace(q.Header.Get(q.Header.ResolveName(name))); len(v) > len(scheme) && pdk.EqualFold(v[:len(scheme)], scheme) {
			add(v[len(scheme):])
		}
	}

	return token, count
}
