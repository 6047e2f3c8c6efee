package opentelemetry

import (
	"errors"

	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name:   "opentelemetry",
	Fields: []schema.Field{schema.ProtocolsHTTP(), configField()},
}

func configField() schema.Field {
	queue := schema.Queue()
	queue.Default = schema.Object{"max_batch_size": 200}
	attributes := schema.MapOf(schema.Field{Type: schema.String, Required: true}, schema.Field{Type: schema.String, Required: true}).
		Named("resource_attributes").
		Described("Resource attributes. They override service.name (kong), service.version and service.instance.id.")
	attributes.Check = notEmpty
	attributes.CheckName = "resource_attributes"
	header := schema.HeaderType("opentelemetry")
	header.NotRequired = true

	deprecatedField := func(name string, oldDefault any, replacement string) schema.Field {
		return schema.Field{Name: name, Type: schema.Integer, Deprecation: &schema.Deprecation{
			Message:          "opentelemetry: config." + name + " is deprecated, please use config.queue." + replacement + " instead",
			RemovalInVersion: "4.0",
			OldDefault:       oldDefault,
		}}.Described("Deprecated alias of queue." + replacement + ".")
	}

	f := schema.PluginConfig(
		schema.URL().Named("traces_endpoint").AsReferenceable().
			Described("OTLP endpoint for spans: an HTTP URL, grpc://host:4317, or grpcs://host:443 for gRPC over TLS."),
		schema.URL().Named("logs_endpoint").Reaching(schema.ReachAllTraffic).AsReferenceable().
			Described("OTLP endpoint for the node's own log, like traces_endpoint."),
		schema.MapOf(schema.HeaderName(), schema.Field{Type: schema.String, Referenceable: true}).Named("headers").Described("Additional headers to send."),
		attributes,
		queue,
		deprecatedField("batch_span_count", 200, "max_batch_size"),
		deprecatedField("batch_flush_delay", 3, "max_coalescing_delay"),
		schema.Timeout().Named("connect_timeout").Defaults(1000).Described("Connect timeout, in milliseconds."),
		schema.Timeout().Named("send_timeout").Defaults(5000).Described("Send timeout, in milliseconds."),
		schema.Timeout().Named("read_timeout").Defaults(5000).Described("Read timeout, in milliseconds."),
		schema.Field{Name: "http_response_header_for_traceid", Type: schema.String}.Described("Response header in which to return the trace ID."),
		header,
		schema.Field{Name: "sampling_rate", Type: schema.Number, Between: []float64{0, 1}, NotRequired: true}.
			Described("Fraction of traces to sample. Overrides the tracing_sampling_rate setting."),
		schema.OneOf("parent_drop_probability_fallback", parentSamplingStrategy).Named("sampling_strategy").
			Defaults("parent_drop_probability_fallback").AsExtra().
			Described("A trace that the client dropped is never sampled. With parent_probability_fallback, one that it sampled always is."),
		schema.RecordOf().Named("access_logs").AsUnsupported().OnlyWhen("access_logs.endpoint").AsExtra(),
		schema.URL().Named("access_logs_endpoint").AsUnsupported().AsExtra(), // only in Kong 3.13
		schema.RecordOf().Named("client_certificate").AsUnsupported().AsExtra(),
		metricsField(),
		schema.Propagation("w3c"),
	).With(schema.Public, "resource_attributes http_response_header_for_traceid").
		With(schema.Secret, "traces_endpoint logs_endpoint") // some vendors put a token in the path

	f.Checks = []schema.EntityCheck{{AtLeastOneOf: []string{"traces_endpoint", "logs_endpoint"}}}
	f.Shorthands = []schema.Shorthand{{
		Field: schema.Field{
			Name:          "endpoint",
			Type:          schema.String,
			Referenceable: true,
			Check:         schema.URL().Check,
			CheckName:     "url",
			Deprecation: &schema.Deprecation{
				Message:          "OpenTelemetry: config.endpoint is deprecated, please use config.traces_endpoint instead",
				RemovalInVersion: "4.0",
			},
		},
		Expand: func(v any) (schema.Object, error) { return schema.Object{"traces_endpoint": v}, nil },
	}}
	return f
}

func notEmpty(v any) error {
	o, _ := v.(schema.Object)
	for _, value := range o {
		if value == "" {
			return errors.New("required field missing")
		}
	}
	return nil
}

const parentSamplingStrategy = "parent_probability_fallback"

func metricsField() schema.Field {
	fields := []schema.Field{{Name: "endpoint", Type: schema.String}, {Name: "push_interval", Type: schema.Number, Default: 60}}
	for _, name := range []string{"ai_metrics", "bandwidth_metrics", "consumer_attribute", "latency_metrics", "request_metrics", "upstream_health_metrics"} {
		fields = append(fields, schema.Field{Name: "enable_" + name, Type: schema.Boolean, Default: false})
	}
	fields = append(fields,
		schema.Field{Name: "enable_principal_attribute", Type: schema.Boolean, Default: false}.AsExtra(),
		schema.Field{Name: "enable_credential_attribute", Type: schema.Boolean, Default: false}.AsExtra(),
		schema.Field{Name: "max_export_batch_size", Type: schema.Integer}.AsExtra(),
	)
	return schema.RecordOf(fields...).Named("metrics").AsUnsupported().OnlyWhen("metrics.endpoint").AsExtra()
}
