package georestriction

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Allows or denies clients by country, and sends it upstream in X-Country-Code. Needs the setting geoip_database.",
	Category: layout.Security,
	First:    layout.Paths("allow deny allow_unknown"),
	Groups:   []schema.FieldGroup{layout.Group("Error response", "status message")},
	Rules:    []schema.Rule{schema.Ignored("allow_unknown").Unless("allow")},
}
