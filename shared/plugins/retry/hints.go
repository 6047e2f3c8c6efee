package retry

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Sets retry conditions, backoff, budgets and hedging.",
	Category: layout.TrafficControl,
	First:    layout.Paths("retries on statuses methods"),
	Groups: []schema.FieldGroup{
		layout.Group("Timing", "per_try_timeout *backoff hedge_after"),
		layout.Group("Budget", "budget_*"),
	},
	Rules: []schema.Rule{
		schema.Ignored("statuses").Unless("on", "status"),
		schema.Matches(schema.NameMethod, "methods"),
	},
}
