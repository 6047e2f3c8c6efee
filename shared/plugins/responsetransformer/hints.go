package responsetransformer

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Edits the response's headers and JSON body.",
	Category: layout.Transformations,
	First:    layout.Paths("add.headers remove.headers"),
	Groups: []schema.FieldGroup{
		layout.Group("Headers", "*.headers"),
		layout.Group("JSON body", "*.json*"),
	},
}
