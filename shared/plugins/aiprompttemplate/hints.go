package aiprompttemplate

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Builds LLM requests from templates that clients fill in.",
	Category: layout.AI,
	First:    layout.Paths("templates allow_untemplated_requests"),
	Rules:    []schema.Rule{schema.Matches(schema.NameText, "templates.name")},
}
