package requesttransformer

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Edits the request's method, path, headers, query and body.",
	Category: layout.Transformations,
	First:    layout.Paths("add.headers remove.headers replace.uri"),
	Groups: []schema.FieldGroup{
		layout.Group("Headers", "*.headers"),
		layout.Group("Query string", "*.querystring"),
		layout.Group("Body", "*.body"),
	},
}
