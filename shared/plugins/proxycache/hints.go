package proxycache

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Caches responses in each node's memory.",
	Category: layout.TrafficControl,
	First:    layout.Paths("strategy cache_ttl content_type request_method response_code cache_control"),
	Groups: []schema.FieldGroup{
		layout.Group("Cache key", "vary_* ignore_uri_case"),
		layout.Group("Response headers", "response_headers"),
	},
	Rules: []schema.Rule{
		schema.Ignored("memory.dictionary_name").Because("a node has one memory store"),
		schema.Matches(schema.NameHeader, "vary_headers").Guarding(),
		schema.Matches(schema.NameArgument, "vary_query_params").Guarding(),
		schema.Matches(schema.NameMediaType, "content_type"),
	},
}

// AdvancedHints lays out the form of [Advanced].
var AdvancedHints = schema.Hints{
	Summary:  "Caches responses in memory or in Redis.",
	Category: layout.TrafficControl,
	First:    layout.Paths("strategy redis cache_ttl content_type request_method response_code cache_control"),
	Groups: []schema.FieldGroup{
		layout.Group("Cache key", "vary_* ignore_uri_case"),
		layout.Group("Response headers", "response_headers"),
	},
	Conditions: []schema.FieldCondition{layout.OnlyIf("redis bypass_on_err", "strategy", "redis")},
	Rules: []schema.Rule{
		schema.Matches(schema.NameHeader, "vary_headers").Guarding(),
		schema.Matches(schema.NameArgument, "vary_query_params").Guarding(),
		schema.Matches(schema.NameMediaType, "content_type"),
	},
}
