// Package aimcpoauth2 implements the ai-mcp-oauth2 plugin, which makes a route an OAuth 2.0 resource server
// that MCP clients can discover.
package aimcpoauth2

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/secrets/tokencache"
)

// Plugin is the ai-mcp-oauth2 plugin.
var Plugin = &pdk.Plugin{
	Name:     "ai-mcp-oauth2",
	Priority: 1015,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Traits: trait.Plugin{
		SendsSecrets:   trait.Nowhere,
		SecretAccess:   trait.Reads,
		Credentials:    secretNames,
		VerifiesTokens: true,
	},
}

// secretNames implements trait.Plugin.Credentials.
func secretNames(config json.RawMessage) trait.Credentials {
	return trait.Credentials{Read: trait.ConfigNames(config, "token_exchange.request.actor_token_header")}
}

var missing = reason.Bearer()

type plugin struct {
	config
	providers
	log      hclog.Logger
	metadata *metadata
	cache    *idp.Cache[identity]
	scope    tokencache.Scope
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	if err := c.validate(); err != nil {
		return pdk.Phases{}, err
	}

	m, err := newMetadata(&c)
	if err != nil || env.Validating() {
		return pdk.Phases{}, err
	}

	key, err := pdk.SharedKey(c)
	if err != nil {
		return pdk.Phases{}, err
	}

	for _, h := range c.ClaimToHeader {
		c.UpstreamHeaders = append(c.UpstreamHeaders, claimHeader{Header: h.Header, Path: []string{h.Claim}})
	}

	p := &plugin{config: c, log: env.Logger().With("plugin_id", env.PluginID()), metadata: m, cache: idp.SharedCache[identity](env)}
	p.scope = p.scope.With(key)
	p.providers, err = newProviders(env, &c)
	login := p.login()
	return pdk.Phases{Access: p.access, HeaderFilter: m.completeChallenges, Login: login, Vouches: login.Writes}, err
}

func (p *plugin) login() *pdk.Login {
	l := &pdk.Login{
		Reads:  []string{"Authorization"},
		Writes: []string{"Authorization"},
		Covers: func(x *pdk.Exchange, _ pdk.Credential) bool { return !p.metadata.requestedBy(&x.Request) },
	}
	for _, h := range p.UpstreamHeaders {
		l.Writes = append(l.Writes, h.Header)
	}
	return l
}

func (p *plugin) access(x *pdk.Exchange) error {
	if p.metadata.requestedBy(&x.Request) {
		return x.ExitBody(http.StatusOK, pdk.JSONType, p.metadata.document)
	}
	return auth.Access(x, "", func(x *pdk.Exchange) (auth.Failure, error) {
		if err := p.authenticate(x); err != nil {
			return p.failureFor(x, err), nil
		}
		return auth.Failure{}, nil
	})
}

func (p *plugin) authenticate(x *pdk.Exchange) error {
	token, found := idp.CutBearer(x.Request.Header.Get("Authorization"))
	if !found {
		return idp.NoCredential(x, missing)
	}

	lookup := idp.Lookup{Scope: p.scope.With(x.Workspace), Key: token}
	id, err := p.findIdentity(x, lookup, func() (idp.Entry[identity], error) { return p.verify(x, token) })
	if err != nil {
		return err
	}
	if err := id.validity.Check(x.Start.Unix()); err != nil {
		return err
	}

	x.LabelCaller(id.label)
	consumer, groups, err := p.findConsumer(x, id)
	if err != nil {
		return err
	}

	upstream := id.upstream
	if p.Exchange.Enabled {
		upstream, err = p.exchangeToken(x, lookup, id)
		if err != nil {
			return err
		}
	}

	credential := id.credential
	credential.Entity = idp.Claims(upstream.claims)
	idp.Admit(x, consumer, credential)
	x.SetClaims(id, "")
	x.DistinguishCaller("claims", id.distinction)
	if groups != nil {
		x.ConsumerGroups = groups
	}
	p.setUpstreamHeaders(x, id, upstream)
	return nil
}

func (p *plugin) findConsumer(x *pdk.Exchange, id *identity) (*entity.Consumer, []*entity.ConsumerGroup, error) {
	consumer := auth.ConsumerBy(x, id.consumer, p.ConsumerBy...)
	if consumer == nil && len(p.ConsumerClaim) > 0 && !p.ConsumerOptional {
		return nil, nil, idp.NoConsumer([]string{id.consumer}, p.ConsumerBy)
	}
	groups := idp.ClaimedGroups(x, id.groups, consumer, nil)
	if groups == nil && len(p.GroupsClaim) > 0 && !p.GroupsOptional {
		return nil, nil, idp.NoConsumerGroup(p.GroupsClaim, id.groups)
	}
	return consumer, groups, nil
}

func (p *plugin) setUpstreamHeaders(x *pdk.Exchange, id *identity, token upstreamToken) {
	x.Request.Header.Del("Authorization")
	if p.Passthrough {
		x.Request.Header.Set("Authorization", token.authorization)
	}
	for _, h := range p.UpstreamHeaders {
		auth.StripHeaders(x, h.Header)
	}
	for _, f := range id.headers {
		x.Request.Header.Set(f.Name, f.Value)
	}
}

func (p *plugin) failureFor(x *pdk.Exchange, err error) auth.Failure {
	f := idp.BearerFailure(err, "")
	switch {
	case errors.Is(err, idp.ErrUnavailable):
		p.cache.LogError(p.log, x, err)
	case f.Status == http.StatusForbidden:
		f.Challenge = "" // insufficient_scope would make an MCP client log in again, which cannot help
	case errors.Is(err, idp.ErrNoCredential):
		f.Challenge = p.metadata.challenge
	default:
		f.Challenge = p.metadata.challenge + `, error="invalid_token"`
	}
	return f
}
