package aiproxy

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = layout.Model(schema.Hints{
	Summary:  "Proxies OpenAI and Anthropic clients to a model of one of 16 providers, and adds its credentials.",
	Category: layout.AI,
	Rules:    []schema.Rule{schema.Matches(schema.NameGroup, "model.model_alias")},
})
