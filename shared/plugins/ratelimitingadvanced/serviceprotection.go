package ratelimitingadvanced

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const protectionName = "service-protection"

// ServiceProtection is the service-protection plugin, which counts all callers of a service together. It
// runs after the per-caller limiters, and so does not count what they deny.
var ServiceProtection = &pdk.Plugin{
	Name:        protectionName,
	Priority:    901,
	Role:        pdk.RolePolicy,
	OnlyRefuses: true,
	Schema: &schema.Schema{
		Name:   protectionName,
		Fields: []schema.Field{schema.NoConsumer(), schema.NoRoute(), schema.ProtocolsHTTP(), protectionConfigField()},
	},
	Build: pdk.Build(buildProtection),
}

func protectionConfigField() schema.Field {
	perCaller := strings.Fields("identifier compound_identifier counter_key header_name mcp_tools path enforce_consumer_groups consumer_groups throttling")
	f := configField()
	f.Fields = slices.DeleteFunc(f.Fields, func(field schema.Field) bool { return slices.Contains(perCaller, field.Name) })
	return f
}

func buildProtection(env pdk.Env, c config) (pdk.Phases, error) {
	c.Identifier = "service"
	phases, err := buildLimiter(env, c, protectionName)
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
