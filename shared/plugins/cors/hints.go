package cors

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const anySiteReads = "With config.credentials, any website can send requests with a visitor's cookies and read the responses."

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Adds CORS headers and responds to preflights. Browsers enforce them: requests from other origins are still proxied.",
	Category: layout.Security,
	First:    layout.Paths("origins methods headers exposed_headers credentials max_age"),
	Rules: []schema.Rule{
		schema.NeedsPreflight(),
		schema.Risk(anySiteReads).If("origins", "*").If("credentials").Unless("ingress_nginx"),
		schema.Matches(schema.NameOrigin, "origins"),
		schema.Matches(schema.NameHeaderList, "headers exposed_headers"),
	},
}
