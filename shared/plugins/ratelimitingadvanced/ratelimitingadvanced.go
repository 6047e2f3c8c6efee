// Package ratelimitingadvanced implements the rate-limiting-advanced plugin: request limits in sliding
// or fixed windows of any size, with shared namespaces, overrides for consumer groups, and throttling.
package ratelimitingadvanced

import (
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/windowlimit"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const pluginName = "rate-limiting-advanced"

// Plugin is the rate-limiting-advanced plugin.
var Plugin = &pdk.Plugin{
	Name:        pluginName,
	Priority:    910,
	Role:        pdk.RolePolicy,
	OnlyRefuses: true,
	Schema:      pluginSchema,
	Build:       pdk.Build(build),
	Entities:    []*entity.Def{overridesKind},
	Partial:     entity.PartialSlot{Type: entity.PartialRedisEE, Path: "config.redis"},
	Offline:     pdk.Offline{StoreField: "strategy", LocalStore: "local", StopClock: true},
	Traits: trait.Plugin{
		Cloneable: true,

		SendsSecrets:    trait.Nowhere,
		SecretAccess:    trait.Blind,
		Job:             trait.LimitsRate,
		GuardsEndpoints: true,
		Selects:         windowlimit.SelectedTools,
		// The value of a header becomes a key in a Redis server that the config's author chooses.
		ReadsIf: trait.ConfigSets("header_name", "policies"),

		CountsFailedLogins: trait.CountsOnly401("identifier"),
	},
}

var pluginSchema = &schema.Schema{Name: pluginName, Fields: []schema.Field{schema.ProtocolsHTTP(), windowlimit.ConfigField()}}

func build(env pdk.Env, c windowlimit.Options) (pdk.Phases, error) {
	c.GroupLimits = groupLimits
	return windowlimit.Build(env, c, "ratelimit-advanced")
}
