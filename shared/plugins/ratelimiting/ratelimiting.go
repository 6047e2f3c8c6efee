// Package ratelimiting implements the rate-limiting plugin, which limits requests per consumer,
// credential, IP address, service, header value or path, in UTC calendar windows from a second to a
// year.
//
// A request is counted in all of its windows, or in none if one of them is exhausted. Package counter
// does the counting.
package ratelimiting

import (
	"cmp"
	"math"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/protocols/redis"
	"github.com/sluice-gateway/sluice/shared/ratelimit/counter"
)

// syncAlways is the sync_rate that queries the store for every request.
const syncAlways = -1

// Plugin is the rate-limiting plugin.
var Plugin = &pdk.Plugin{
	Name:        "rate-limiting",
	Priority:    910,
	Role:        pdk.RolePolicy,
	OnlyRefuses: true,
	Schema:      pluginSchema,
	Build:       pdk.Build(build),
	Partial:     entity.PartialSlot{Type: entity.PartialRedisCE, Path: "config.redis"},
	Offline:     pdk.Offline{StoreField: "policy", LocalStore: "local", StopClock: true},
	Traits: trait.Plugin{
		Cloneable: true,

		SendsSecrets:    trait.Nowhere,
		SecretAccess:    trait.Blind,
		Job:             trait.LimitsRate,
		GuardsEndpoints: true,
		// The value of a header becomes a key in a Redis server that the config's author chooses.
		ReadsIf: trait.ConfigSets("header_name", "policies"),

		CountsFailedLogins: trait.CountsOnly401("limit_by"),
	},
}

type config struct {
	counter.Periods
	LimitBy           string       `json:"limit_by"`
	HeaderName        string       `json:"header_name"`
	Path              string       `json:"path"`
	Policy            string       `json:"policy"`
	FaultTolerant     bool         `json:"fault_tolerant"`
	Redis             redis.Config `json:"redis"`
	HideClientHeaders bool         `json:"hide_client_headers"`
	ErrorCode         float64      `json:"error_code"`
	ErrorMessage      string       `json:"error_message"`
	SyncRate          float64      `json:"sync_rate"`

	CountedStatuses counter.Statuses `json:"counted_statuses"`
}

type plugin struct {
	config
	limits   []counter.Limit
	identity counter.Identity
	store    counter.Store
	counters string // see counter.Name
	settler  *counter.Settler
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, limits: c.Limits(), identity: counter.Identity{Header: c.HeaderName, Path: c.Path}}
	p.counters = counter.Name(env, "")
	p.store = counter.Open(env, counter.Options{
		Strategy:    c.Policy,
		Redis:       &c.Redis,
		RedisPrefix: "ratelimit",
		KongKeys:    true,
		FailClosed:  !c.FaultTolerant,
		SyncRate:    counter.Seconds(c.SyncRate),
		MaxDrift:    math.Inf(1),
	})
	counter.Publish(env, counter.Limiter{
		Store:       p.store,
		Identity:    &p.identity,
		Identifiers: []string{p.LimitBy},
		Limits:      func(*pdk.Exchange) []counter.Limit { return p.limits },
	})
	p.settler = counter.NewSettler(env, p.store, c.CountedStatuses, c.HideClientHeaders)
	return pdk.Phases{Access: p.access, HeaderFilter: p.settler.HeaderFilter}, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	key := p.identity.Key(x, p.LimitBy)
	mustCount := x.Host().ClaimCount(p.counters, key)
	if !mustCount {
		return nil
	}

	u := counter.NewUsage(key, p.limits, x.Start)
	if err := p.store.Take(u); err != nil {
		u.Release()
		return x.WithReason(reason.OfCall(err, "the counter store is unavailable and fault_tolerant is off")).Fail(500, "")
	}

	u.Note(x)
	defer p.settler.Hold(x, u)

	if u.Denied {
		return x.WithReason(u.Reason(x)).Fail(cmp.Or(int(p.ErrorCode), 429), p.ErrorMessage)
	}
	return nil
}
