package standardwebhooks

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Verifies Standard Webhooks signatures.",
	Category: layout.Security,
	First:    layout.Paths("secret_v1 tolerance_second"),
}
