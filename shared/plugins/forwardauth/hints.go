package forwardauth

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Asks oauth2-proxy, Authelia, OPA or another server whether to allow each request.",
	Category: layout.Authentication,
	First:    layout.Paths("url mode upstream_headers user_header signin_url"),
	Groups:   []schema.FieldGroup{layout.Group("Authorization request", "method request_headers headers timeout ssl_verify")},
}

// OPAHints lays out the form of [OPA].
var OPAHints = schema.Hints{
	Summary:  "Asks Open Policy Agent whether to allow each request.",
	Category: layout.Security,
	First:    layout.Paths("opa_protocol opa_host opa_port opa_path ssl_verify"),
	Groups:   []schema.FieldGroup{layout.Group("Input", "include_*")},
}
