package ratelimitingadvanced

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Limits requests in sliding or fixed windows, with consumer group tiers and throttling.",
	Category: layout.TrafficControl,
	First:    layout.Paths("limit window_size window_type identifier strategy sync_rate redis"),
	Groups: []schema.FieldGroup{
		layout.Group("Counter key", "compound_identifier counter_key header_name mcp_tools path namespace"),
		layout.Group("Consumer groups", "*consumer_groups"),
		layout.Group("Responses", "counted_statuses error_* hide_client_headers retry_after_jitter_max"),
	},
	Conditions: []schema.FieldCondition{
		layout.OnlyIf("redis", "strategy", "redis"),
		layout.OnlyIf("sync_rate", "strategy", "redis", "cluster"),
		layout.OnlyIf("throttling.interval throttling.retry_times throttling.queue_limit", "throttling.enabled"),
	},
	Rules: []schema.Rule{
		layout.LocalQuota("strategy").IfAtLeast("window_size", layout.Month),
		schema.Ignored("identifier").If("compound_identifier"),
		schema.Ignored("header_name").Unless("identifier compound_identifier", "header"),
		schema.Ignored("path").Unless("identifier compound_identifier", "path"),
		schema.Ignored("consumer_groups").Unless("enforce_consumer_groups"),
		schema.RefersTo("consumer_groups", "consumer_groups.name", "consumer_groups.id"),
		schema.DeniesBy("consumer_groups", "consumer_groups.name").If("enforce_consumer_groups"),
		layout.ClusterQuota("strategy").IfAtLeast("window_size", layout.Day),
		layout.ForgeableCounter("identifier compound_identifier"),
		schema.Matches(schema.NamePath, "path"),
		schema.Matches(schema.NameGroup, "mcp_tools.name").Guarding(),
	},
	OtherDefaults: map[string][]any{"sync_rate": {-1, 0}},
}
