package correlationid

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Adds a unique request ID header.",
	Category: layout.Transformations,
	First:    layout.Paths("header_name generator echo_downstream"),
}
