package statsd

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name:   "statsd",
	Fields: []schema.Field{schema.Protocols(schema.AllProtocols, schema.HTTPProtocols...), configField()},
}

func configField() schema.Field {
	consumer := schema.OneOf("consumer_id", "custom_id", "username")
	service := schema.OneOf("service_id", "service_name", "service_host", "service_name_or_host")
	workspace := schema.OneOf("workspace_id", "workspace_name")

	metric := schema.RecordOf(
		schema.OneOf("kong_latency", "latency", "request_count", "request_per_user", "request_size", "response_size", "status_count",
			"status_count_per_user", "unique_users", "upstream_latency", "status_count_per_workspace", "status_count_per_user_per_route",
			"shdict_usage").And("cache_datastore_hits_total", "cache_datastore_misses_total").Named("name").AsRequired().
			Described("Metric name. The cache_datastore metrics are never sent, because requests do not read the datastore."),
		schema.OneOf("counter", "gauge", "histogram", "meter", "set", "timer").Named("stat_type").AsRequired().Described("Metric type."),
		schema.Field{Name: "sample_rate", Type: schema.Number, Gt: new(float64(0))}.
			Described("Sample rate reported to the server. The metric is still sent for every request."),
		consumer.Named("consumer_identifier").Described("Overrides consumer_identifier_default for this metric."),
		service.Named("service_identifier").Described("Overrides service_identifier_default for this metric."),
		workspace.Named("workspace_identifier").Described("Overrides workspace_identifier_default for this metric."),
	)
	metric.Checks = []schema.EntityCheck{{Conditional: &schema.Conditional{
		If:        "stat_type",
		IfMatch:   schema.Field{OneOf: []any{"counter", "gauge"}},
		Then:      "sample_rate",
		ThenMatch: schema.Field{Required: true},
	}}}

	defaultMetric := func(name, kind string) any {
		o := schema.Object{"name": name, "stat_type": kind}
		if kind == "counter" || kind == "gauge" {
			o["sample_rate"] = 1
		}
		return o
	}

	return schema.PluginConfig(slices.Concat(
		[]schema.Field{
			schema.Host().Named("host").Defaults("localhost").Described("Host name or address of the server."),
			schema.Port().Named("port").Defaults(8125).Described("Port of the server."),
			schema.Field{Name: "prefix", Type: schema.String, Default: "kong"}.Described("Prefix of all metric names."),
			schema.ArrayOf(metric).Named("metrics").Defaults([]any{
				defaultMetric("request_count", "counter"),
				defaultMetric("latency", "timer"),
				defaultMetric("request_size", "counter"),
				defaultMetric("status_count", "counter"),
				defaultMetric("response_size", "counter"),
				defaultMetric("unique_users", "set"),
				defaultMetric("request_per_user", "counter"),
				defaultMetric("upstream_latency", "timer"),
				defaultMetric("kong_latency", "timer"),
				defaultMetric("status_count_per_user", "counter"),
				defaultMetric("status_count_per_workspace", "counter"),
				defaultMetric("status_count_per_user_per_route", "counter"),
				defaultMetric("shdict_usage", "gauge"),
			}).Described("Metrics to send. A list replaces all of the default ones."),
			schema.ArrayOf(schema.Field{Type: schema.String, Match: "^[0-9]+-[0-9]+$"}).Named("allow_status_codes").
				Described("Status ranges to report. Unset reports all."),
			schema.Field{Name: "udp_packet_size", Type: schema.Number, Default: 0, Between: []float64{0, 65507}}.
				Described("Maximum size of a datagram of combined metrics, in bytes. 0 sends each metric separately."),
			schema.Field{Name: "use_tcp", Type: schema.Boolean, Default: false}.Described("Use TCP instead of UDP."),
			schema.Field{Name: "hostname_in_prefix", Type: schema.Boolean, Default: false}.Described("Include the node's host name in the prefix."),
			consumer.Named("consumer_identifier_default").Defaults("custom_id").AsRequired().Described("Field that identifies a consumer."),
			service.Named("service_identifier_default").Defaults("service_name_or_host").AsRequired().Described("Field that identifies a service."),
			workspace.Named("workspace_identifier_default").Defaults("workspace_id").AsRequired().Described("Field that identifies a workspace."),
		},
		schema.LegacyQueue("statsd"),
		[]schema.Field{
			schema.OneOf("dogstatsd", "influxdb", "librato", "signalfx").Named("tag_style").AsOptional().
				Described("Tag format. When unset, identifiers are part of the metric name."),
			schema.Queue(),
		},
	)...).With(schema.Public, "prefix allow_status_codes")
}
