package aimcpproxy

import (
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	allowFields = "default_acl.allow tools.acl.allow"
	denyFields  = "default_acl.deny tools.acl.deny"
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
	Conditions:    []schema.FieldCondition{layout.OnlyIf("server.session.redis", "server.session.strategy", "redis")},
	OtherDefaults: map[string][]any{"server.forward_client_headers": {true}},
	Rules: []schema.Rule{
		schema.Ignored("server.session.strategy server.session.redis").Unless("server.session.strategy", "client").Because("clients hold their sessions"),
		schema.Ignored("server.session.session_ttl server.session.client").Unless("mode", listener).Because("only a listener has sessions"),
		schema.Ignored("server.session.session_ttl").If("mode", listener).Unless("server.session.client.secrets").Because("sessions need a secret"),
		schema.Ignored("tools.method tools.path tools.host tools.scheme tools.headers tools.query tools.parameters tools.request_body tools.responses").
			If("mode", "listener", "passthrough-listener").Because("this mode converts no tools"),
		schema.Ignored("acl_attribute_type access_token_claim_field consumer_identifier include_consumer_groups logging max_request_body_size").
			If("mode", "conversion-only").Because("the listener's config decides"),
		schema.Ignored("server.tag server.timeout server.forward_client_headers").
			If("mode", "conversion-only", "passthrough-listener").Because("this mode makes no calls of its own"),
		schema.Ignored("server.tag").If("mode", "conversion-listener").Because("this mode serves only its own tools"),
		schema.Ignored("server.tool_prefix").Unless("mode", "passthrough-listener").Because("only a passthrough-listener has a prefix"),
		schema.Ignored("access_token_claim_field").Unless("acl_attribute_type", byToken),
		// It has no clauses, because a deny list also matches the names that a listener's config chooses.
		denial.ByConsumerNames(denyFields),
		schema.Matches(schema.NameGroup, allowFields+" "+denyFields),
		schema.Matches(schema.NameGroup, "tools.name server.tag"),
		schema.Matches(schema.NamePathTemplate, "tools.path tools.answer_path"),
		schema.Matches(schema.NameText, "access_token_claim_field"),
		schema.RefersTo(denyFields, "consumers.username", "consumers.custom_id", "consumers.id", "consumer_groups.name").ConfusedWith("acls.group").
			Unless("acl_attribute_type", byToken).Unless("mode", "conversion-only"),
		consumersNotGroups("consumers.username").Unless("consumer_identifier", "consumer_id", "custom_id"),
		consumersNotGroups("consumers.custom_id").If("consumer_identifier", "custom_id"),
		consumersNotGroups("consumers.id").If("consumer_identifier", "consumer_id"),
		schema.RefersTo(allowFields, "consumers.username", "consumer_groups.name").ConfusedWith("consumers.custom_id").If("include_consumer_groups").
			Unless("consumer_identifier", "consumer_id", "custom_id").Unless("acl_attribute_type", byToken).Unless("mode", "conversion-only"),
	},
}

// consumersNotGroups declares that the allow lists name consumers by target, and no groups. In the mode conversion-only, the listener decides that.
func consumersNotGroups(target string) schema.Rule {
	return schema.RefersTo(allowFields, target).ConfusedWith("consumer_groups.name").
		Unless("include_consumer_groups").Unless("acl_attribute_type", byToken).Unless("mode", "conversion-only")
}

// offeredTools implements [trait.Plugin.Offers]. Only one mode serves no tools but those of its config.
func offeredTools(plugin schema.Object) (list []trait.Names) {
	if schema.Get(plugin, "config.mode") != conversionListener {
		return []trait.Names{{Kind: trait.KindTool}}
	}
	for _, tool := range denial.Records(schema.Get(plugin, "config.tools")) {
		list = append(list, trait.Offer(trait.KindTool, trait.ToolKey(schema.GetString(tool, "name"))))
	}
	return list
}
