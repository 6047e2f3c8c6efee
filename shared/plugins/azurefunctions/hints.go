package azurefunctions

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Invokes an Azure function instead of the upstream.",
	Category: layout.Serverless,
	First:    layout.Paths("appname functionname apikey clientid"),
	Groups:   []schema.FieldGroup{layout.Group("Connection", "hostdomain routeprefix https* timeout keepalive")},
}
