package responseratelimiting

import (
	"errors"

	"github.com/sluice-gateway/sluice/shared/ratelimit/calendar"
	"github.com/sluice-gateway/sluice/shared/ratelimit/counter"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name:   "response-ratelimiting",
	Fields: []schema.Field{schema.ProtocolsHTTP(), configField()},
	Checks: schema.RedisChecks(),
}

func configField() schema.Field {
	periods := make([]schema.Field, 0, calendar.Count)
	names := make([]string, 0, calendar.Count)
	for _, p := range calendar.Periods {
		names = append(names, p.Name)
		periods = append(periods, schema.Field{Name: p.Name, Type: schema.Number, Gt: new(float64(0))}.
			Described("Usage allowed per calendar "+p.Name+" (UTC)."))
	}

	limit := schema.RecordOf(periods...).AsRequired()
	limit.Checks = []schema.EntityCheck{{AtLeastOneOf: names}}
	limit.Check = checkLimit
	limit.CheckName = "periods_order"
	limits := schema.MapOf(schema.Field{Type: schema.String}, limit).Named("limits").AsRequired().
		Described("Limits, by the exact name that the upstream reports. Usage under other names is not counted.")
	limits.LenMin = new(1)

	f := schema.PluginConfig(
		schema.Field{Name: "header_name", Type: schema.String, Default: "x-kong-limit"}.
			Described("Response header in which the upstream reports usage, as comma-separated name=value pairs."),
		schema.OneOf("consumer", "credential", "ip").Named("limit_by").Defaults("consumer").
			Described("What gets a counter of its own. Requests that lack it, as unauthenticated ones lack a consumer, are counted per IP address."),
		schema.OneOf(counter.Local, counter.Cluster, counter.Redis).Named("policy").Defaults(counter.Local).
			Described("With local, each node counts by itself and allows the full limit. With cluster or redis, the nodes share the limit."),
		schema.Field{Name: "fault_tolerant", Type: schema.Boolean, Default: true, Required: true}.
			Described("Count on each node while Redis is down, instead of returning 500."),
		schema.Redis(),
		schema.Field{Name: "block_on_first_violation", Type: schema.Boolean, Default: false, Required: true}.
			Described(
				"Respond 429 before proxying once any limit is exhausted. Otherwise the upstream still handles the request, and a response that needs that limit becomes a 429.",
			),
		schema.Field{Name: "hide_client_headers", Type: schema.Boolean, Default: false, Required: true}.
			Described("Omit the rate limit response headers."),
		limits,
		schema.CustomKey(),
	).With(schema.Public, "header_name limits")
	f.Shorthands = schema.RedisShorthands()
	return f
}

// checkLimit checks that longer periods do not have lower limits than shorter ones.
func checkLimit(v any) error {
	if o, ok := v.(schema.Object); ok {
		if violation := calendar.OrderViolation(o); violation != "" {
			return errors.New("the " + violation)
		}
	}
	return nil
}
