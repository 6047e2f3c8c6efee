package opentelemetry

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Exports traces over OTLP and propagates the trace context.",
	Category: layout.MetricsAndTracing,
	First:    layout.Paths("traces_endpoint logs_endpoint sampling_rate headers resource_attributes"),
	Groups:   []schema.FieldGroup{layout.Group("Timeouts", "*_timeout")},
	Rules:    []schema.Rule{schema.NeedsScheme("traces_endpoint logs_endpoint", "http", "https", "grpc", "grpcs")},
}
