package zipkin

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Reports spans to Zipkin and propagates the trace context.",
	Category: layout.MetricsAndTracing,
	First:    layout.Paths("http_endpoint sample_ratio local_service_name"),
	Groups: []schema.FieldGroup{
		layout.Group("Spans", "default_service_name include_credential *tags* http_span_name phase_duration_flavor traceid_byte_count"),
		layout.Group("Timeouts", "*_timeout"),
	},
	Rules: []schema.Rule{
		schema.NeedsScheme("http_endpoint", "http", "https"),
		schema.Matches(schema.NameHeader, "tags_header"),
	},
}
