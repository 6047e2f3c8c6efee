package airatelimitingadvanced

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Enforces token and cost budgets for LLM calls.",
	Category: layout.AI,
	First:    layout.Paths("llm_providers tokens_count_strategy identifier header_name path strategy sync_rate redis"),
	Groups: []schema.FieldGroup{
		layout.Group("Policies", "policies"),
		layout.Group("Responses", "error_* hide_client_headers retry_after_jitter_max"),
	},
	Conditions: []schema.FieldCondition{
		layout.OnlyIf("header_name", "identifier", "header"),
		layout.OnlyIf("path", "identifier", "path"),
		layout.OnlyIf("redis decrease_by_fractions_in_redis", "strategy", "redis"),
		layout.OnlyIf("sync_rate", "strategy", "redis", "cluster"),
	},
}
