package prometheus

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Exports request, bandwidth and latency metrics at /metrics on status_listen.",
	Category: layout.MetricsAndTracing,
	First:    layout.Paths("*"),
}
