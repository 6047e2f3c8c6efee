package ratelimiting

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Limits requests in fixed windows from a second to a year. All routes in its scope share the counters.",
	Category: layout.TrafficControl,
	First:    layout.Paths("second minute hour day limit_by header_name path policy redis"),
	Groups: []schema.FieldGroup{
		layout.Group("Longer windows", "month year"),
		layout.Group("Responses", "counted_statuses error_* hide_client_headers"),
	},
	Conditions: []schema.FieldCondition{
		layout.OnlyIf("header_name", "limit_by", "header"),
		layout.OnlyIf("path", "limit_by", "path"),
		layout.OnlyIf("redis", "policy", "redis"),
		layout.OnlyIf("sync_rate fault_tolerant", "policy", "redis", "cluster"),
	},
	Rules: []schema.Rule{
		layout.LocalQuota("policy").If("month year"),
		layout.ClusterQuota("policy").If("day month year"),
		layout.ForgeableCounter("limit_by"),
		schema.Matches(schema.NamePath, "path"),
	},
}
