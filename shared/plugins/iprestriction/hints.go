package iprestriction

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Allows or denies clients by IP address or CIDR range.",
	Category: layout.Security,
	First:    layout.Paths("allow deny"),
	Groups:   []schema.FieldGroup{layout.Group("Error response", "status message")},
}
