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
		schema.Risk("A signature need not cover the Digest header, so whoever intercepts such a request can replace its body. "+
			"Add digest to config.enforce_headers.").If("validate_request_body").Unless("enforce_headers", "digest", "Digest"),
		schema.Matches(schema.NameHeader, "enforce_headers").In(withoutPseudoMarks),
	},
}

// withoutPseudoMarks makes a header name of @request-target and (request-target).
func withoutPseudoMarks(name string) string { return strings.Trim(name, "@()") }
