package aimcpoauth2

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Sends MCP clients to an OAuth 2.0 login, and checks their tokens.",
	Category: layout.AI,
	First:    layout.Paths("resource authorization_servers scopes_supported"),
	Groups: []schema.FieldGroup{
		layout.Group("Token checks", "extra_audiences require_access_token insecure_relaxed_audience_validation jwt_claims_leeway"),
		layout.Group("Discovery and keys", "metadata_* jwks_*"),
		layout.Group("Introspection", "introspection_endpoint mtls_introspection_endpoint cache_introspection client_* tls_* args headers"),
		layout.Group("Consumers", "consumer_* credential_claim"),
		layout.Group("Upstream request", "claim_to_header upstream_headers passthrough_credentials token_exchange"),
		layout.Group("Connections", "timeout keepalive ssl_verify *_proxy *_proxy_authorization"),
	},
	Rules: []schema.Rule{
		layout.RequestHeaders("upstream_headers.header claim_to_header.header"),
		schema.Ignored("max_request_body_size").Because("the plugin does not read the body"),
		schema.Ignored("consumer_by").Unless("consumer_claim"),
		schema.Ignored("token_exchange.request").Unless("token_exchange.enabled"),
		schema.Ignored("token_exchange.request.actor_token").Unless("token_exchange.request.actor_token_source", "config"),
		schema.Ignored("token_exchange.request.actor_token_header").Unless("token_exchange.request.actor_token_source", "header"),
		schema.Ignored("http_proxy_authorization").Unless("http_proxy"),
		schema.Ignored("https_proxy_authorization").Unless("https_proxy"),
		schema.Matches(schema.NameClaimStep, "consumer_claim consumer_groups_claim credential_claim upstream_headers.path"),
		schema.Matches(schema.NameClaim, "claim_to_header.claim"),
		schema.Matches(schema.NameGroup, "extra_audiences"),
		schema.Matches(schema.NameScope, "scopes_supported"),
		schema.Matches(schema.NameScopeList, "token_exchange.request.scopes"),
	},
}
