package zipkin

import (
	"errors"

	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name:   "zipkin",
	Fields: []schema.Field{schema.Protocols(schema.AllProtocols, schema.HTTPProtocols...), configField()},
}

func configField() schema.Field {
	text := func(name, description string) schema.Field {
		return schema.Field{Name: name, Type: schema.String}.Described(description)
	}

	static := schema.ArrayOf(schema.RecordOf(
		schema.Field{Name: "name", Type: schema.String, Required: true, NotOneOf: []any{
			"error", "http.method", "http.path", "http.status_code", "kong.balancer.state", "kong.balancer.try", "kong.consumer",
			"kong.credential", "kong.node.id", "kong.route", "kong.service", "lc", "peer.hostname",
		}}.Described("Name of the tag."),
		text("value", "Value of the tag.").AsRequired(),
	)).Named("static_tags").Described("Tags added to every request span.")
	static.Check = checkDistinctTags
	static.CheckName = "static_tags"

	formats := []string{"b3", "b3-single", "w3c", "jaeger", "ot", "aws", "datadog", "gcp"}
	header := schema.HeaderType("zipkin").AsRequired()
	header.OneOf = schema.OneOf(append([]string{"preserve", "ignore"}, formats...)...).OneOf
	fallback := schema.OneOf(formats...).Except("instana").Named("default_header_type").Defaults("b3").AsRequired().
		Described("Trace header format when the client sent none. Deprecated: use propagation.default_format.")
	fallback.Deprecation = &schema.Deprecation{
		Message:          "zipkin: config.default_header_type is deprecated, please use config.propagation.default_format instead",
		RemovalInVersion: "4.0",
		OldDefault:       "b3",
	}

	return schema.PluginConfig(
		text("local_service_name", "Service name of the gateway in spans.").Defaults("kong").AsRequired(),
		schema.URL().Named("http_endpoint").Described("URL to send spans to, such as http://zipkin:9411/api/v2/spans. Unset sends none."),
		schema.Field{Name: "sample_ratio", Type: schema.Number, Default: 0.001, Between: []float64{0, 1}}.
			Described("Fraction of requests to sample when the client made no sampling decision."),
		text("default_service_name", "Remote service name for requests without a service."),
		schema.Field{Name: "include_credential", Type: schema.Boolean, Default: true, Required: true}.
			Described("Tag spans with the ID of the consumer's credential."),
		schema.Field{Name: "traceid_byte_count", Type: schema.Integer, Default: 16, Required: true, OneOf: []any{8, 16}}.
			Described("Length of generated trace IDs, in bytes."),
		header,
		fallback,
		text("tags_header", "Request header with additional tags, such as a=1; b=2. They replace none of the gateway's.").Defaults("Zipkin-Tags").AsRequired(),
		static,
		schema.OneOf("method", "method_path").Named("http_span_name").Defaults("method").AsRequired().Described("Naming scheme of request spans."),
		schema.Timeout().Named("connect_timeout").Defaults(2000).Described("Connect timeout, in milliseconds."),
		schema.Timeout().Named("send_timeout").Defaults(5000).Described("Send timeout, in milliseconds."),
		schema.Timeout().Named("read_timeout").Defaults(5000).Described("Read timeout, in milliseconds."),
		text("http_response_header_for_traceid", "Response header in which to return the trace ID."),
		schema.OneOf("annotations", "tags").Named("phase_duration_flavor").Defaults("annotations").AsRequired().
			Described("Report phase durations as annotations or as tags."),
		schema.Queue(),
		schema.Propagation("b3"),
	).With(schema.Public, "local_service_name default_service_name tags_header static_tags http_response_header_for_traceid")
}

func checkDistinctTags(v any) error {
	list, _ := v.([]any)
	found := map[any]bool{}
	for _, e := range list {
		tag, _ := e.(schema.Object)
		name, _ := tag["name"].(string)
		if found[name] {
			return errors.New("repeated tags are not allowed: " + name)
		}
		found[name] = true
	}
	return nil
}
