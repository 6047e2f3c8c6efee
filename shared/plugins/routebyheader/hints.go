package routebyheader

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Chooses the upstream by request headers.",
	Category: layout.TrafficControl,
	First:    layout.Paths("rules"),
	Rules: []schema.Rule{
		schema.RefersTo("rules.upstream_name", "upstreams.name"),
		schema.Matches(schema.NameText, "rules.condition"),
	},
}
