package responseratelimiting

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Limits usage that the upstream reports in a response header. Responses without it count nothing.",
	Category: layout.TrafficControl,
	First:    layout.Paths("limits header_name limit_by policy redis"),
	Conditions: []schema.FieldCondition{
		layout.OnlyIf("redis", "policy", "redis"),
		layout.OnlyIf("fault_tolerant", "policy", "redis", "cluster"),
	},
	Rules: []schema.Rule{
		layout.LocalQuota("policy").If("limits.month limits.year"),
		layout.ClusterQuota("policy").If("limits.day limits.month limits.year"),
		schema.Matches(schema.NameHeader, "header_name"),
		schema.Matches(schema.NameArgument, "limits"),
	},
}
