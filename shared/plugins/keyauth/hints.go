package keyauth

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Authenticates consumers by API key. Any consumer's key is accepted; acl restricts that.",
	Category: layout.Authentication,
	First:    layout.Paths("key_names hide_credentials"),
	Groups:   []schema.FieldGroup{layout.Group("Key location", "key_in_*")},
	Rules: []schema.Rule{
		layout.Consumer("anonymous"),
		schema.Risk("No request can present a key.").Unless("key_in_header key_in_query key_in_body key_in_bearer"),
		schema.Risk("Every key is refused.").Unless("key_names key_in_bearer").Guarding(),
	},
}
