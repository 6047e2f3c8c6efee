package oasvalidation

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Validates requests and responses against an OpenAPI document.",
	Category: layout.TrafficControl,
	First:    layout.Paths("api_spec verbose_response"),
	Groups: []schema.FieldGroup{
		layout.Group("What to validate", "validate_* *_check allowed_header_parameters"),
		layout.Group("Base path", "*_base_path"),
		layout.Group("Failures", "notify_* *_errors"),
	},
	Multiline: layout.Paths("api_spec"),
	Rules: []schema.Rule{
		schema.Ignored("custom_base_path").Unless("include_base_path"),
		schema.Ignored("notify_only_response_body_validation_failure").Unless("validate_response_body"),
		schema.Ignored("max_structured_errors").Unless("structured_errors"),
		schema.Matches(schema.NameHeaderList, "allowed_header_parameters"),
	},
}
