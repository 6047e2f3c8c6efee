package jwt

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Authenticates consumers by a JWT's signature and expiry.",
	Category: layout.Authentication,
	First:    layout.Paths("claims_to_verify key_claim_name maximum_expiration secret_is_base64"),
	Groups:   []schema.FieldGroup{layout.Group("Token location", "*_names")},
	Rules: []schema.Rule{
		layout.Consumer("anonymous"),
		schema.Risk("No request can present a token.").Unless("header_names uri_param_names cookie_names").Guarding(),
		schema.Matches(schema.NameArgument, "uri_param_names"),
		schema.Matches(schema.NameCookie, "cookie_names"),
		schema.Matches(schema.NameHeader, "header_names"),
		schema.Matches(schema.NameClaim, "key_claim_name"),
	},
}
