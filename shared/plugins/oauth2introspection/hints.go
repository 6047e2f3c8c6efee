package oauth2introspection

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Authenticates bearer tokens at an OAuth 2.0 introspection endpoint.",
	Category: layout.Authentication,
	First:    layout.Paths("introspection_url authorization_value ttl consumer_by"),
	Groups: []schema.FieldGroup{
		layout.Group("Introspection requests", "token_type_hint require_access_token timeout keepalive introspect_request custom_introspection_headers"),
	},
	Rules: []schema.Rule{layout.Consumer("anonymous")},
}
