package aipromptdecorator

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Prepends or appends messages to a chat.",
	Category: layout.AI,
	First:    layout.Paths("prompts"),
}
