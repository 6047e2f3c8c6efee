package ratelimiting

import (
	"errors"
	"slices"

	"github.com/sluice-gateway/sluice/shared/ratelimit/calendar"
	"github.com/sluice-gateway/sluice/shared/ratelimit/counter"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name:   "rate-limiting",
	Fields: []schema.Field{schema.ProtocolsHTTP(), configField()},
	Checks: slices.Concat(
		[]schema.EntityCheck{{AtLeastOneOf: []string{"config.second", "config.minute", "config.hour", "config.day", "config.month", "config.year"}}},
		schema.RedisChecks(),
		[]schema.EntityCheck{requiredIf("config.limit_by", "header", "config.header_name"), requiredIf("config.limit_by", "path", "config.path")},
	),
}

func configField() schema.Field {
	limit := func(name string) schema.Field {
		return schema.Field{Name: name, Type: schema.Number, Gt: new(float64(0))}.
			Described("Requests allowed per calendar " + name + " (UTC), for each value of limit_by.")
	}
	policy := schema.OneOf(counter.Local, counter.Cluster, counter.Redis).Named("policy").Defaults(counter.Local).
		Described("With local, each node counts by itself and allows the full limit. With cluster or redis, the nodes share the limit.")
	policy.LenMin = new(0)

	f := schema.PluginConfig(
		limit("second"), limit("minute"), limit("hour"), limit("day"), limit("month"), limit("year"),
		schema.OneOf("consumer", "credential", "ip", "service", "header", "path").Except("consumer-group", "principal").Named("limit_by").Defaults("consumer").
			Described("What gets a counter of its own. Requests that lack it, as unauthenticated ones lack a consumer, are counted per IP address."),
		schema.HeaderName().Named("header_name").
			Described("With limit_by header, each value of this header has its own counter. Requests without it are limited per IP address."),
		schema.Path().Named("path").
			Described("With limit_by path, all clients share one counter for exactly this path. All other paths are limited too, per IP address."),
		policy,
		schema.Field{Name: "fault_tolerant", Type: schema.Boolean, Default: true, Required: true}.
			Described("Count on each node while Redis is down, instead of returning 500."),
		schema.Redis(),
		schema.Field{Name: "hide_client_headers", Type: schema.Boolean, Default: false, Required: true}.
			Described("Omit the rate limit response headers."),
		schema.Field{Name: "error_code", Type: schema.Number, Default: 429, Gt: new(float64(0))}.
			Described("Status for requests above a limit."),
		schema.Field{Name: "error_message", Type: schema.String, Default: "API rate limit exceeded"}.
			Described("Message for requests above a limit."),
		schema.Field{Name: "sync_rate", Type: schema.Number, Default: -1, Required: true}.
			Described("Seconds between counter syncs with Redis, during which the nodes together can exceed a limit. -1 syncs on every request."),
		counter.StatusesField(),
		schema.CustomKey(),
	).With(schema.Public, "error_message")

	f.Shorthands = schema.RedisShorthands()
	f.Check = checkConfig
	f.CheckName = "rate_limits"
	return f
}

func requiredIf(field, value, then string) schema.EntityCheck {
	return schema.EntityCheck{Conditional: &schema.Conditional{
		If:        field,
		IfMatch:   schema.Field{Eq: schema.Must(value)},
		Then:      then,
		ThenMatch: schema.Field{Required: true},
	}}
}

// checkConfig checks that longer periods do not have lower limits than shorter ones, and that sync_rate
// is valid for the policy.
func checkConfig(v any) error {
	o, ok := v.(schema.Object)
	if !ok {
		return nil
	}
	if violation := calendar.OrderViolation(o); violation != "" {
		return errors.New("The " + violation)
	}
	rate, ok := schema.Float(o["sync_rate"])
	switch {
	case !ok || rate == syncAlways:
		return nil
	case o["policy"] != counter.Redis:
		return errors.New("sync_rate can only be used with the redis policy")
	case rate < 0.02:
		return errors.New("sync_rate must be greater than 0.02, or -1 to disable")
	}
	return nil
}
