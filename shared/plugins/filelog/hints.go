package filelog

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Appends request logs to a file.",
	Category: layout.Logging,
	First:    layout.Paths("path reopen"),
}
