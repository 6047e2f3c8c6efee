package windowlimit

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/ratelimit/counter"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// WindowsConfig returns a config field with the fields of Windows and the given extra fields.
func WindowsConfig(more ...schema.Field) schema.Field {
	f := schema.PluginConfig(slices.Concat(counter.WindowFields(), []schema.Field{counter.WindowTypeField(), counter.JitterField()}, more)...)
	f.Check = counter.CheckWindows
	f.CheckName = "rate_windows"
	return f.DefaultingNulls()
}

// ConfigField returns the schema of [Options].
func ConfigField() schema.Field {
	identifier := schema.OneOf("ip", "credential", "consumer", "service", "header", "path", "consumer-group", "route").And(byTool).Except("principal")
	compound := schema.ArrayOf(identifier).Named("compound_identifier").Described("Identifiers whose combination is counted. Replaces identifier.")
	compound.LenMax = new(len(identifier.OneOf))
	number := func(name string, value int, description string) schema.Field {
		return schema.Field{Name: name, Type: schema.Number, Default: value, Required: true, Between: []float64{1, 1e6}, Description: description}
	}

	return WindowsConfig(slices.Concat([]schema.Field{
		identifier.Named("identifier").Defaults("consumer").AsRequired().
			Described("Whose requests are counted together. The client's IP address is used when a request has no such identity."),
		compound,
		toolsField(),
		schema.OneOf("consumer.id", "consumer.username", "consumer.custom_id").Named("counter_key").
			Described("Attribute that identifies a consumer. Defaults to the ID."),
		schema.CustomKey(),
		schema.OneOf("ip", "fixed_key", "reject", "skip").Named("missing_identifier_behavior").Defaults("ip").AsUnsupported().AsExtra(),
	}, counter.Fields(), []schema.Field{
		{
			Name:        "error_message",
			Type:        schema.String,
			Visibility:  schema.Public,
			Default:     "API rate limit exceeded",
			Description: "Message of a denied request.",
		},
		counter.StatusesField(),
		schema.Field{Name: "disable_penalty", Type: schema.Boolean, Default: false}.
			Described("Do not count denied requests in sliding windows. A counter that callers share, such as a service's, never counts them."),
		{Name: "enforce_consumer_groups", Type: schema.Boolean, Default: false, Description: "Apply the overrides of the groups in consumer_groups."},
		schema.ArrayOf(schema.Field{Type: schema.String}).Named("consumer_groups").As(schema.Public).
			Described("Groups whose overrides apply, in order of precedence."),
		schema.Field{Name: "lock_dictionary_name", Type: schema.String, Default: "kong_locks"}.AsUnsupported(),
		schema.RecordOf(
			schema.Field{Name: "enabled", Type: schema.Boolean, Default: false, Description: "Delay and retry requests over the limit before denying them."},
			number("interval", 5, "Seconds between retries."),
			number("retry_times", 3, "Retries per request."),
			number("queue_limit", 5, "Most requests that wait on each node."),
		).Named("throttling").Described("Delays and retries requests over the limit before rejecting them.").AsOptional(),
		schema.RedisEnterprise(schema.OneOf("envoy_v1.31").Named("redis_proxy_type").AsUnsupported()),
	})...)
}
