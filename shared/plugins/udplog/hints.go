package udplog

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Sends request logs over UDP.",
	Category: layout.Logging,
	First:    layout.Paths("host port"),
}
