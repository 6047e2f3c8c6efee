package forwardauth

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/authserver"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:    "Asks oauth2-proxy, Authelia, OPA or another server whether to allow each request.",
	Category:   layout.Authentication,
	First:      layout.Paths("url mode path_spelling upstream_headers user_header signin_url"),
	Groups:     []schema.FieldGroup{layout.Group("Authorization request", "method request_headers headers header_templates timeout ssl_verify")},
	Conditions: []schema.FieldCondition{layout.OnlyIf("path_spelling", "mode", authserver.ModeOPA)},
	Warnings: []schema.FieldWarning{{
		Text:  "Without a path spelling, a path such as /a%20b is denied unless the policy allows both its escaped and its decoded spelling.",
		Unset: "path_spelling",
		If:    "mode",
		Is:    []string{authserver.ModeOPA},
	}},
	Rules: []schema.Rule{layout.RequestHeaders("upstream_headers")},
}
