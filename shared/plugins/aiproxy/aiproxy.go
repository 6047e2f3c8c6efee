// Package aiproxy implements the ai-proxy plugin. It sends requests to one language model instead of
// the service, adds the provider's credentials and translates between formats.
package aiproxy

import (
	"encoding/json"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/llm"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/llm/proxy"
)

// Plugin is the ai-proxy plugin.
var Plugin = &pdk.Plugin{
	Name:     "ai-proxy",
	Priority: 770,
	Role:     pdk.RolePolicy,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Traits: trait.Plugin{
		SendsSecrets:   trait.ToProvider,
		IsProviderHost: llm.IsProviderHost,
		SecretAccess:   trait.Redirects,
		Credentials:    secretNames,
		Offers:         trait.OffersModels("config"),
	},
}

// secretNames implements trait.Plugin.Credentials.
func secretNames(config json.RawMessage) trait.Credentials {
	return trait.Credentials{Local: trait.ConfigNames(config, "auth.header_name", "auth.param_name"), Unnamed: true}
}

type config struct {
	llm.Config
	proxy.Settings
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	return proxy.New(env, proxy.Options{Settings: c.Settings, Targets: []proxy.Target{{Config: c.Config}}})
}
