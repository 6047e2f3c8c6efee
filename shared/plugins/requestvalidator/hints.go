package requestvalidator

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:   "Validates parameters and JSON bodies against a schema.",
	Category:  layout.TrafficControl,
	First:     layout.Paths("version body_schema parameter_schema verbose_response"),
	Multiline: layout.Paths("body_schema"),
	Rules: []schema.Rule{
		schema.Ignored("allowed_content_types").Unless("body_schema"),
		schema.Ignored("optional_body").Unless("body_schema"),
		schema.Matches(schema.NameArgument, "parameter_schema.name"),
	},
}
