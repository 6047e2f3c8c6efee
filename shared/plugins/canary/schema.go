package canary

import (
	"time"

	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name: "canary",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Host().Named("upstream_host").Described("Host or upstream name of the canary. Unset keeps the service's."),
			schema.Port().Named("upstream_port").Described("Port of the canary. Unset keeps the service's."),
			schema.Field{Name: "upstream_uri", Type: schema.String, LenMin: new(1), Description: "Path that replaces the whole upstream path for the canary."},
			schema.Field{Name: "upstream_fallback", Type: schema.Boolean, Default: false, Required: true}.
				Described("Use the service while upstream_host names an upstream without a healthy target."),
			schema.Field{Name: "percentage", Type: schema.Number, Between: []float64{0, 100}}.
				Described("Fixed share of buckets that go to the canary. Overrides start and duration."),
			schema.Field{Name: "start", Type: schema.Number, Description: "Start of a gradual rollout, in Unix seconds. Defaults to the plugin's creation."},
			schema.Field{Name: "duration", Type: schema.Number, Default: 3600, Gt: new(0.0), Description: "Seconds from start until all traffic goes to the canary."},
			schema.Field{Name: "steps", Type: schema.Number, Default: 1000, Between: []float64{1, 1 << 31}, Description: "Number of buckets that clients are hashed into."},
			schema.OneOf(byConsumer, byIP, "none", allow, deny, byHeader).Named("hash").Defaults(byConsumer).
				Described("What assigns a request to a bucket. allow and deny decide by groups instead."),
			schema.HeaderName().Named("hash_header").Described("Header to hash when hash is header."),
			schema.ArrayOf(schema.Field{Type: schema.String}).Named("groups").Described("ACL groups for hash allow and deny."),
			schema.HeaderName().Named("canary_by_header_name").Described("Header with which a client overrides the decision: always or never."),
		),
	},
	Checks: []schema.EntityCheck{{AtLeastOneOf: []string{"config.upstream_uri", "config.upstream_host", "config.upstream_port"}}},
	// The start is stored, so that all nodes agree on it across restarts. An explicit null means now.
	Normalize: func(o schema.Object) error {
		c, _ := o["config"].(schema.Object)
		if start, given := c["start"]; given && start == nil && c["percentage"] == nil {
			c["start"] = time.Now().Unix()
		}
		return nil
	},
	// Unlike the clock, created_at does not restart the rollout when a file is loaded again.
	Transform: func(o schema.Object) error {
		if c, ok := o["config"].(schema.Object); ok && c["start"] == nil {
			c["start"] = o["created_at"]
		}
		return nil
	},
}
