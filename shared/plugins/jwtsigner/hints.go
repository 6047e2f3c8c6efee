package jwtsigner

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Verifies a request's tokens and replaces them with JWTs that the gateway signs.",
	Category: layout.Authentication,
	First:    layout.Paths("access_token_jwks_uri access_token_audiences_allowed access_token_issuer access_token_keyset"),
	Groups: []schema.FieldGroup{
		layout.Group("Access token introspection", "*access_token_introspection*"),
		layout.Group("New access token", "access_token_signing* *access_token_upstream_* access_token_keyset_* *_access_token_claims"),
		layout.Group("Access token checks", "*access_token*"),
		layout.Group("Channel token introspection", "*channel_token_introspection*"),
		layout.Group("Channel token", "*channel_token*"),
	},
	Rules: hintRules(),
}

// hintRules declares the tokens that cannot be read, and the requirements that are never checked.
func hintRules() []schema.Rule {
	list := []schema.Rule{
		layout.RequestHeaders("*_upstream_header"),
		schema.Risk("Every request gets 500.").Unless("access_token_request_header access_token_optional"),
		schema.Risk("Every request gets 500.").If("channel_token_jwks_uri channel_token_introspection_endpoint").
			Unless("channel_token_request_header channel_token_optional"),
		schema.Ignored("channel_token_*_allowed channel_token_*_required channel_token_jwks_uri").Unless("channel_token_request_header"),
		schema.NeedsStore("the keys of each keyset that is not a URL").If("access_token_upstream_header channel_token_upstream_header"),
		schema.Matches(schema.NameClaimStep, "*_claim *_required_claims *_optional_claims"),
		schema.Matches(schema.NameClaim, "remove_*_claims"),
		schema.Matches(schema.NameGroup, "*_issuers_allowed *_subjects_allowed"),
		schema.Matches(schema.NameScopeList, "*_audiences_allowed *_scopes_required"),
	}
	for _, claims := range layout.Paths("access_token access_token_introspection channel_token channel_token_introspection") {
		list = append(list,
			schema.Ignored(claims+"_issuers_allowed").Unless("verify_"+claims+"_issuer"),
			schema.Ignored(claims+"_subjects_allowed").Unless("verify_"+claims+"_subject"),
			schema.Ignored(claims+"_audiences_allowed").Unless("verify_"+claims+"_audience"),
			schema.Ignored(claims+"_scopes_required").Unless("verify_"+claims+"_scopes"),
			schema.Ignored(claims+"_consumer_by").Unless(claims+"_consumer_claim"))
	}
	return list
}
