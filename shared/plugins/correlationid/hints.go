package correlationid

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Adds a unique ID header to upstream requests that lack it.",
	Category: layout.Transformations,
	First:    layout.Paths("header_name generator echo_downstream"),
	Rules: []schema.Rule{
		layout.RequestHeaders("header_name"),
		schema.Matches(schema.NameHeader, "header_name"),
	},
}
