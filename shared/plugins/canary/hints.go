package canary

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Sends a fixed or growing share of traffic to another upstream.",
	Category: layout.TrafficControl,
	First:    layout.Paths("upstream_host upstream_port upstream_uri percentage hash hash_header groups"),
	Groups:   []schema.FieldGroup{layout.Group("Gradual rollout", "start duration steps")},
	Conditions: []schema.FieldCondition{
		layout.OnlyIf("hash_header", "hash", "header"),
		layout.OnlyIf("groups", "hash", "allow", "deny"),
	},
	Rules: []schema.Rule{
		schema.NeedsConsumer().If("hash", "allow", "deny"),
		layout.ACLGroups("groups"),
		schema.RefersTo("upstream_host", "upstreams.name").If("upstream_fallback"),
		schema.Ignored("percentage duration").If("hash", "allow", "deny"),
		schema.Ignored("duration").If("percentage"),
		schema.NeedsStore("the progress of its rollout, unless its manifest sets config.start").Unless("percentage").Unless("hash", "allow", "deny"),
		schema.Matches(schema.NameGroup, "groups"),
		schema.Matches(schema.NamePathTemplate, "upstream_uri"),
	},
}
