package mcpproxy

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Fronts and merges MCP servers, and serves REST APIs as MCP tools.",
	Category: layout.AI,
	First:    layout.Paths("mode tools"),
	Groups: []schema.FieldGroup{
		layout.Group("Access control", "default_acl acl_attribute_type access_token_claim_field consumer_identifier include_consumer_groups"),
		layout.Group("Serving and logging", "server max_request_body_size logging"),
	},
	Conditions: []schema.FieldCondition{layout.OnlyIf("server.session.redis", "server.session.strategy", "redis")},
}
