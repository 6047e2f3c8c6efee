// Package jwtsigner implements the jwt-signer plugin, which verifies a request's access token and channel
// token, and replaces them with JWTs that the gateway signs.
package jwtsigner

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/tokencache"
)

// Plugin is the jwt-signer plugin.
var Plugin = &pdk.Plugin{
	Name:      "jwt-signer",
	Priority:  1020,
	Role:      pdk.RoleAuthentication,
	Schema:    pluginSchema,
	Build:     pdk.Build(build),
	Entities:  []*entity.Def{keysets},
	Endpoints: endpoints,
	Traits: trait.Plugin{
		SendsSecrets:   trait.Nowhere,
		SecretAccess:   trait.Reads,
		Credentials:    secretNames,
		VerifiesTokens: true,
		OptionalLoginIf: func(plugin schema.Object) bool {
			needsChannel := trait.ConfigSets("channel_token_request_header")(plugin) && !trait.ConfigSets("channel_token_optional")(plugin)
			return trait.ConfigSets("access_token_optional")(plugin) && !needsChannel
		},
		Denials: denial.Declare(
			denial.List{Field: "config.remove_access_token_claims", Removes: true},
			denial.List{Field: "config.remove_channel_token_claims", Removes: true},
		),
	},
}

// secretNames implements trait.Plugin.Credentials.
func secretNames(config json.RawMessage) trait.Credentials {
	return trait.Credentials{
		Read: trait.ConfigNames(config, "access_token_request_header", "channel_token_request_header"),
		Local: trait.ConfigNames(config,
			"access_token_upstream_header", "channel_token_upstream_header",
			"original_access_token_upstream_header", "original_channel_token_upstream_header"),
	}
}

type plugin struct {
	realm string
	log   hclog.Logger
	cache *idp.Cache[token]
	// kinds are the tokens that have a request header.
	kinds []*tokenKind
	// reserved are the request headers that never reach the upstream as the client sent them.
	reserved []string
}

// tokenKind handles the access token or the channel token.
type tokenKind struct {
	name     string
	scope    tokencache.Scope
	verifier verifier
	signer   signer
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	key, err := pdk.SharedKey(c)
	if err != nil || env.Validating() {
		return pdk.Phases{}, err
	}

	p := &plugin{realm: gjson.ParseBytes(c["realm"]).Str, log: env.Logger().With("plugin_id", env.PluginID()), cache: idp.SharedCache[token](env)}
	for _, name := range []string{accessToken, channelToken} {
		k := &tokenKind{name: name, scope: tokencache.Scope(0).With(key).With(name)}
		verifierErr := k.verifier.configure(env, c, name)
		signerErr := k.signer.configure(env, c, name)
		if err := errors.Join(verifierErr, signerErr); err != nil {
			return pdk.Phases{}, fmt.Errorf("configure %s: %w", name, err)
		}

		p.reserved = append(p.reserved, k.verifier.Header.name, k.signer.Header.name, k.signer.OriginalHeader.name)
		unused := len(p.kinds) > 0 && !k.verifier.hasIssuer() // a config with only an access token
		if k.verifier.Header.name != "" {
			p.kinds = append(p.kinds, k)
		} else if !k.verifier.Optional && !unused {
			// Kong accepts this config, and fails each request.
			reason := "set " + name + "_request_header or " + name + "_optional"
			p.log.Warn("all requests will fail: " + reason)
			return pdk.Phases{Access: func(x *pdk.Exchange) error { return x.WithReason(reason).Fail(500, "") }}, nil
		}
	}

	login := &pdk.Login{Writes: p.reserved}
	for _, k := range p.kinds {
		login.Reads = append(login.Reads, k.verifier.Header.name)
	}
	vouches := slices.DeleteFunc(slices.Clone(p.reserved), func(name string) bool { return auth.MatchesHeader(name, login.Reads...) })
	return pdk.Phases{Access: p.access, Login: login, Vouches: vouches}, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	return auth.Access(x, "", func(x *pdk.Exchange) (auth.Failure, error) {
		err := p.replaceTokens(x)
		if err == nil {
			return auth.Failure{}, nil
		}
		if errors.Is(err, idp.ErrUnavailable) {
			p.cache.LogError(p.log, x, err)
		}
		return idp.BearerFailure(err, cmp.Or(p.realm, x.Request.Host, "kong")), nil
	})
}

// presented is a token that has passed its checks.
type presented struct {
	*token
	kind *tokenKind
}

func (p *plugin) replaceTokens(x *pdk.Exchange) error {
	tokens := make([]presented, 0, 2)
	for _, k := range p.kinds {
		t, err := k.verifier.verify(x, p.cache, k.scope.With(x.Workspace))
		if t != nil && len(tokens) == 0 && idp.IsAuthentic(err) {
			x.LabelCaller(t.label)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", k.name, err)
		}
		if t != nil {
			tokens = append(tokens, presented{t, k})
		}
	}

	if err := identify(x, tokens); err != nil {
		return err
	}

	auth.StripHeaders(x, p.reserved...)
	for _, t := range tokens {
		x.DistinguishCaller(t.kind.name, t.distinction)
		x.MarkVerified(t.credential.Token)
		isVerified := t.kind.verifier.VerifySignature || t.response != ""
		if t.kind.name == accessToken && isVerified {
			x.SetClaims(t.token, "")
		}
		if err := t.kind.signer.setHeaders(x, t.token); err != nil {
			return fmt.Errorf("%s: %w", t.kind.name, err)
		}
	}
	return nil
}

// identify authenticates the first consumer that the tokens name. Without consumer claims, the consumer of
// an earlier plugin stays.
func identify(x *pdk.Exchange, tokens []presented) error {
	var unmatched *consumerName
	for _, t := range tokens {
		for i, name := range t.consumers {
			unmatched = &t.consumers[i]
			if consumer := auth.ConsumerBy(x, name.value, name.fields...); consumer != nil {
				idp.Admit(x, consumer, t.credential)
				return nil
			}
		}
	}

	switch {
	case unmatched != nil:
		return idp.NoConsumer([]string{unmatched.value}, unmatched.fields)
	case len(tokens) == 0:
	case !idp.Identified(x):
		idp.Admit(x, nil, tokens[0].credential)
	case x.CallerAnonymous() && tokens[0].credential.ID != "":
		x.NameCaller(tokens[0].credential.Authority, tokens[0].credential.ID)
		x.LabelCaller(tokens[0].label)
	}
	return nil
}
