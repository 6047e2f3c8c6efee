package hmacauth

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Authenticates consumers by HMAC request signature.",
	Category: layout.Authentication,
	First:    layout.Paths("algorithms enforce_headers validate_request_body clock_skew hide_credentials"),
	Rules: []schema.Rule{
		layout.Consumer("anonymous"),
		schema.Matches(schema.NameHeader, "enforce_headers").In(withoutPseudoMarks),
	},
}

// withoutPseudoMarks makes a header name of @request-target and (request-target).
func withoutPseudoMarks(name string) string { return strings.Trim(name, "@()") }
