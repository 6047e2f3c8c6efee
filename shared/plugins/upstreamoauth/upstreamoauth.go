// Package upstreamoauth implements the upstream-oauth plugin, which obtains an OAuth 2.0 token and sends
// it to the upstream.
package upstreamoauth

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/protocols/redis"
	"github.com/sluice-gateway/sluice/shared/secrets/tokencache"
)

// Plugin is the upstream-oauth plugin.
var Plugin = &pdk.Plugin{
	Name:         "upstream-oauth",
	Priority:     760,
	Role:         pdk.RolePolicy,
	NeverRefuses: true,
	CacheNeutral: true,
	Schema:       pluginSchema,
	Build:        pdk.Build(build),
	Partial:      entity.PartialSlot{Type: entity.PartialRedisEE, Path: "config.cache.redis"},
	Traits: trait.Plugin{
		SendsSecrets: trait.ToService,
		SecretAccess: trait.Reads,
		Credentials:  secretNames,
		CallsServer:  true,
	},
}

// secretNames implements trait.Plugin.Credentials.
func secretNames(config json.RawMessage) trait.Credentials {
	return trait.Credentials{Local: trait.ConfigNames(config, "behavior.upstream_access_token_header_name")}
}

type plugin struct {
	config
	log      hclog.Logger
	slot     int
	provider *idp.Provider
	tokens   *idp.Cache[token]
	redis    *redis.Client // nil with the memory strategy
	// key is equal for the configs that may share a token.
	key       string
	errorBody string
	// lastPurge is the start of the last request whose response discarded a token.
	lastPurge atomic.Pointer[time.Time]
}

// purgeInterval is the least time between two purges. An upstream may refuse requests for reasons that a
// new token does not cure, and its clients must not be able to flood the provider.
const purgeInterval = 5 * time.Second

type token struct {
	header string
	shared *idp.RedisEntry
	purged atomic.Bool
}

func (t *token) usable() bool { return !t.purged.Load() }

func build(env pdk.Env, c config) (pdk.Phases, error) {
	key, err := pdk.SharedKey([]any{c.OAuth, c.Client, c.Cache})
	if err != nil || env.Validating() {
		return pdk.Phases{}, err
	}
	p := &plugin{config: c, log: env.Logger().With("plugin_id", env.PluginID()), slot: env.Slot(), tokens: idp.SharedCache[token](env), key: key}
	p.errorBody = strings.NewReplacer("{{status}}", strconv.Itoa(c.Behavior.Status), "{{message}}", c.Behavior.Message).Replace(c.Behavior.Template)
	if c.Cache.Strategy == "redis" {
		p.redis = redis.Shared(env, &c.Cache.Redis)
	}
	server := idp.WithoutDiscovery(c.OAuth.Endpoint, c.Client.Timeout, tlsclient.ByField("client.ssl_verify", c.Client.SSLVerify))
	server.Token = c.OAuth.Endpoint
	server.Proxies = c.Client.Proxies
	server.Keepalive = c.Client.KeepAlive
	p.provider, err = idp.Shared(env, server)
	return pdk.Phases{Access: p.access, HeaderFilter: p.purgeRefusedToken}, err
}

func (p *plugin) access(x *pdk.Exchange) error {
	lookup := idp.Lookup{Scope: tokencache.Scope(0).With(x.Workspace), Key: p.key, StaleTTL: p.Cache.EagerlyExpire}
	t, err := p.tokens.Find(x, lookup, (*token).usable, func() (idp.Entry[token], error) { return p.load(x) })
	if err != nil {
		p.tokens.LogError(p.log, x, err)
		x.WithReason(idp.Reason(err))
		if x.IsGRPC() {
			return x.Fail(p.Behavior.Status, p.Behavior.Message)
		}
		return x.ExitBody(p.Behavior.Status, p.Behavior.ContentType, []byte(p.errorBody))
	}
	*x.Slot(p.slot) = t
	x.Request.Header.Set(p.Behavior.Header, t.header)
	x.ConfiguredHeader().Set(p.Behavior.Header, t.header)
	return nil
}

// load returns the token that is in Redis, or else a new one.
func (p *plugin) load(x *pdk.Exchange) (idp.Entry[token], error) {
	now := x.Start.Unix()
	shared := idp.NewRedisEntry(p.redis, "upstream-oauth:", idp.Digest(x.Workspace, p.key))
	stored, found := shared.Load(now)
	if !found {
		granted, err := p.provider.Grant(p.newCall(x))
		if err != nil {
			return idp.Entry[token]{}, err
		}
		if err := idp.CheckSyntax(granted.AccessToken); err != nil {
			return idp.Entry[token]{}, idp.Unavailable("token endpoint", err)
		}

		lifetime := p.Cache.DefaultTTL
		if !granted.Expiry.IsZero() {
			lifetime = time.Until(granted.Expiry).Round(time.Second).Seconds()
		}
		stored = idp.StoredResponse{Body: "Bearer " + granted.AccessToken, Until: now + int64(lifetime) - p.Cache.EagerlyExpire}
		shared.Store(stored, now)
	}

	return idp.Entry[token]{Value: &token{header: stored.Body, shared: shared}, Until: stored.Until, Bytes: 1024 + len(stored.Body)}, nil
}

func (p *plugin) newCall(x *pdk.Exchange) *idp.Call {
	o := &p.OAuth
	client := &idp.Client{ID: o.ClientID, Secret: o.ClientSecret, Auth: p.Client.AuthMethod, Algorithm: p.Client.Algorithm}
	if client.Secret == "" {
		client.Auth = idp.None
	}

	call := idp.NewOwnCall(x, client)
	for name, value := range o.Headers {
		call.Header.Set(name, value)
	}

	args := map[string]string{"grant_type": o.GrantType, "scope": strings.Join(o.Scopes, " "), "audience": strings.Join(o.Audience, " ")}
	if o.GrantType == "password" {
		args["username"] = o.Username
		args["password"] = o.Password
	}

	maps.Copy(args, o.Args)
	for name, value := range args {
		if value != "" {
			call.Args.Set(name, value)
		}
	}
	return call
}

// purgeRefusedToken discards only the token that this request sent, so that a late response cannot discard a newer token.
func (p *plugin) purgeRefusedToken(x *pdk.Exchange) error {
	t, _ := (*x.Slot(p.slot)).(*token)
	if t == nil || !t.usable() || !slices.Contains(p.Behavior.PurgeOn, x.Response.UpstreamStatus) {
		return nil
	}
	last := p.lastPurge.Load()
	if last != nil && x.Start.Sub(*last) < purgeInterval {
		return nil
	}
	if p.lastPurge.CompareAndSwap(last, new(x.Start)) {
		t.shared.Discard(t.header) // delete it from Redis first, or the next request would load it again
		t.purged.Store(true)
	}
	return nil
}
