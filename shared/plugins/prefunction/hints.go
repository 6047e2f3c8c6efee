package prefunction

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:   "Runs sandboxed Lua before all other plugins, and so before authentication.",
	Category:  layout.Serverless,
	First:     layout.Paths("access header_filter"),
	Groups:    []schema.FieldGroup{layout.Group("Other phases", "*")},
	Multiline: layout.Paths("*"),
	Rules: []schema.Rule{
		schema.Ignored("rewrite").If("/route /service /consumer /consumer_group").Because("that phase runs only for global plugins"),
	},
	MayAuthenticate: true,
}
