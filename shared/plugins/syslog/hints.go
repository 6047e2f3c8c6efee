package syslog

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Sends request logs to the local syslog.",
	Category: layout.Logging,
	First:    layout.Paths("facility log_level"),
	Groups:   []schema.FieldGroup{layout.Group("Severities", "*_severity")},
}
