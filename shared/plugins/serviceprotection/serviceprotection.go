// Package serviceprotection implements the service-protection plugin, which limits the requests to a service.
package serviceprotection

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/windowlimit"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const pluginName = "service-protection"

// Plugin is the service-protection plugin, which counts all callers of a service together. It
// runs after the per-caller limiters, and so does not count what they deny.
var Plugin = &pdk.Plugin{
	Name:        pluginName,
	Priority:    901,
	Role:        pdk.RolePolicy,
	OnlyRefuses: true,
	Schema: &schema.Schema{
		Name:   pluginName,
		Fields: []schema.Field{schema.NoConsumer(), schema.NoRoute(), schema.ProtocolsHTTP(), configField()},
	},
	Build:   pdk.Build(build),
	Partial: entity.PartialSlot{Type: entity.PartialRedisEE, Path: "config.redis"},
	Offline: pdk.Offline{StoreField: "strategy", LocalStore: "local", StopClock: true},
	Traits:  trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Blind, Job: trait.LimitsRate, GuardsEndpoints: true},
}

func configField() schema.Field {
	perCaller := strings.Fields(`identifier compound_identifier missing_identifier_behavior custom_key counted_statuses counter_key
		header_name mcp_tools path enforce_consumer_groups consumer_groups throttling`)
	f := windowlimit.ConfigField()
	f.Fields = slices.DeleteFunc(f.Fields, func(field schema.Field) bool { return slices.Contains(perCaller, field.Name) })
	return f
}

func build(env pdk.Env, c windowlimit.Options) (pdk.Phases, error) {
	c.Identifier = "service"
	phases, err := windowlimit.Build(env, c, pluginName)
	if err != nil {
		return pdk.Phases{}, err
	}
	limit := phases.Access
	phases.Access = func(x *pdk.Exchange) error {
		if x.Service == nil {
			return nil
		}
		return limit(x)
	}
	return phases, nil
}
