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
			schema.Field{
				Name:        "start",
				Type:        schema.Number,
				Description: "Start of a gradual rollout, in Unix seconds. Defaults to when the plugin is first saved without a percentage.",
			},
			schema.Field{
				Name:        "duration",
				Type:        schema.Number,
				Default:     3600,
				Gt:          new(0.0),
				Description: "Seconds from start until all traffic goes to the canary.",
			},
			schema.Field{
				Name:        "steps",
				Type:        schema.Number,
				Default:     1000,
				Between:     []float64{1, 1 << 31},
				Description: "Number of buckets that clients are hashed into.",
			},
			schema.OneOf(byConsumer, byIP, "none", allow, deny, byHeader).Named("hash").Defaults(byConsumer).
				Described("What assigns a request to a bucket. allow and deny decide by groups instead."),
			schema.HeaderName().Named("hash_header").Described("Header to hash when hash is header."),
			schema.ArrayOf(schema.Field{Type: schema.String}).Named("groups").Described("ACL groups for hash allow and deny."),
			schema.HeaderName().Named("canary_by_header_name").Described("Header with which a client overrides the decision: always or never."),
		).With(schema.Public, "groups").With(schema.PublicURL, "upstream_uri").DefaultingNulls(),
	},
	Checks:       []schema.EntityCheck{{AtLeastOneOf: []string{"config.upstream_uri", "config.upstream_host", "config.upstream_port"}}},
	TransformFor: setRolloutStart,
}

// setRolloutStart stores the start time of a gradual rollout, so that all nodes agree on it across
// restarts. It keeps the stored time when decK or a declarative file rewrites the whole plugin. Only a
// PATCH that clears start restarts the rollout.
func setRolloutStart(o schema.Object, op schema.Op, stored schema.Object) error {
	c, _ := o["config"].(schema.Object)
	if c == nil || c["start"] != nil || c["percentage"] != nil {
		return nil
	}
	c["start"] = time.Now().Unix()
	if start := schema.Get(stored, "config.start"); start != nil && op != schema.Update && schema.Get(stored, "config.percentage") == nil {
		c["start"] = start
	}
	return nil
}
