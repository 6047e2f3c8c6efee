package exittransformer

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:   "Rewrites the gateway's own responses with sandboxed Lua.",
	Category:  layout.Transformations,
	First:     layout.Paths("functions handle_unknown handle_unexpected"),
	Multiline: layout.Paths("functions"),
	Rules: []schema.Rule{
		schema.Ignored("handle_*").If("/route /service /consumer /consumer_group").Because("only a global plugin sees requests without a route"),
	},
}
