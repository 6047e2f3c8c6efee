// Package upstreamtimeout implements the upstream-timeout plugin, which overrides a service's timeouts.
package upstreamtimeout

import (
	"time"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the upstream-timeout plugin.
var Plugin = &pdk.Plugin{
	Name:         "upstream-timeout",
	Priority:     400,
	Role:         pdk.RoleOptional,
	CacheNeutral: true,
	Schema:       pluginSchema,
	Build:        pdk.Build(build),
	Traits:       trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Blind},
}

var pluginSchema = &schema.Schema{
	Name: "upstream-timeout",
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			timeoutField("connect_timeout", "to connect to the upstream"),
			timeoutField("send_timeout", "between two writes to the upstream"),
			timeoutField("read_timeout", "between two reads from the upstream"),
		),
	},
}

func timeoutField(name, purpose string) schema.Field {
	return schema.Timeout().Named(name).Described("Most milliseconds " + purpose + ". Defaults to the service's timeout. As in Kong, 0 means 60000.")
}

type config struct {
	Connect *int64 `json:"connect_timeout"`
	Send    *int64 `json:"send_timeout"`
	Read    *int64 `json:"read_timeout"`
}

func build(_ pdk.Env, c config) (pdk.Phases, error) { return pdk.Phases{Access: c.access}, nil }

func (c config) access(x *pdk.Exchange) error {
	override(&x.Upstream.ConnectTimeout, c.Connect)
	override(&x.Upstream.WriteTimeout, c.Send)
	override(&x.Upstream.ReadTimeout, c.Read)
	return nil
}

func override(timeout *time.Duration, milliseconds *int64) {
	switch {
	case milliseconds == nil: // keep the service's timeout
	case *milliseconds == 0:
		*timeout = time.Minute
	default:
		*timeout = time.Duration(*milliseconds) * time.Millisecond
	}
}
