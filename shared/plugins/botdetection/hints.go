package botdetection

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Blocks bots and crawlers by User-Agent.",
	Category: layout.Security,
	First:    layout.Paths("allow deny"),
}
