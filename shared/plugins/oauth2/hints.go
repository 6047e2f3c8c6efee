package oauth2

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Issues and verifies OAuth 2.0 tokens for consumers' applications.",
	Category: layout.Authentication,
	First:    layout.Paths("enable_* scopes mandatory_scope provision_key"),
	Groups:   []schema.FieldGroup{layout.Group("Tokens", "*token* global_credentials pkce")},
	Rules: []schema.Rule{
		layout.Consumer("anonymous"),
		schema.NeedsStore("its tokens and authorization codes"),
		schema.Matches(schema.NameScope, "scopes"),
		schema.Matches(schema.NameHeader, "auth_header_name"),
	},
}
