package jwtsigner

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Verifies a request's tokens and replaces them with JWTs that the gateway signs.",
	Category: layout.Authentication,
	First:    layout.Paths("access_token_jwks_uri access_token_audiences_allowed access_token_issuer access_token_keyset channel_token_optional"),
	Groups: []schema.FieldGroup{
		layout.Group("Access token introspection", "*access_token_introspection*"),
		layout.Group("New access token", "access_token_signing* *access_token_upstream_* access_token_keyset_* *_access_token_claims"),
		layout.Group("Access token checks", "*access_token*"),
		layout.Group("Channel token introspection", "*channel_token_introspection*"),
		layout.Group("Channel token", "*channel_token*"),
	},
}
