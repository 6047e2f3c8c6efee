package upstreamoauth

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Obtains an OAuth 2.0 token and sends it to the upstream.",
	Category: layout.Security,
	First:    layout.Paths("oauth.token_endpoint oauth.grant_type oauth.client_* oauth.username oauth.password oauth.scopes"),
	Groups: []schema.FieldGroup{
		layout.Group("Token requests", "oauth client"),
		layout.Group("Token cache", "cache"),
		layout.Group("Header and errors", "behavior"),
	},
	Conditions: []schema.FieldCondition{
		layout.OnlyIf("oauth.username oauth.password", "oauth.grant_type", "password"),
		layout.OnlyIf("cache.redis", "cache.strategy", "redis"),
	},
	Rules: []schema.Rule{
		layout.RequestHeaders("behavior.upstream_access_token_header_name"),
		schema.Ignored("client.client_secret_jwt_alg").Unless("client.auth_method", "client_secret_jwt"),
		schema.Ignored("client.http_proxy_authorization").Unless("client.http_proxy"),
		schema.Ignored("client.https_proxy_authorization").Unless("client.https_proxy"),
		schema.Matches(schema.NameScopeList, "oauth.scopes"),
	},
}
