// Package aiproxyadvanced implements the ai-proxy-advanced plugin, which is like ai-proxy for several
// models, with load balancing, failover and circuit breakers. Semantic routing is not supported.
package aiproxyadvanced

import (
	"encoding/json"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/llm"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/llm/proxy"
)

// Plugin is the ai-proxy-advanced plugin.
var Plugin = &pdk.Plugin{
	Name:     "ai-proxy-advanced",
	Priority: 770,
	Role:     pdk.RolePolicy,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Partial:  entity.PartialSlot{Type: entity.PartialModel, Path: "config.targets[]"},
	Traits: trait.Plugin{
		SendsSecrets:   trait.ToProvider,
		IsProviderHost: llm.IsProviderHost,
		SecretAccess:   trait.Redirects,
		Credentials:    secretNames,
		Offers:         trait.OffersModels("config.targets"),
	},
}

// secretNames implements trait.Plugin.Credentials.
func secretNames(config json.RawMessage) trait.Credentials {
	return trait.Credentials{Local: trait.ConfigNames(config, "targets.#.auth.header_name", "targets.#.auth.param_name"), Unnamed: true}
}

type config struct {
	proxy.Settings
	Balancer proxy.Balancing `json:"balancer"`
	Targets  []proxy.Target  `json:"targets"`
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	return proxy.New(env, proxy.Options{Settings: c.Settings, Targets: c.Targets, Balancing: &c.Balancer, ClientSampling: true})
}
