package nginxdirectives

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Applies the nginx directives of an Ingress's snippets.",
	Category: layout.TrafficControl,
	First:    layout.Paths("location"),
	Rules: []schema.Rule{
		schema.RefersTo("ca_certificates", "ca_certificates.id"),
		schema.Matches(schema.NamePattern, "client_subject"),
		schema.Matches(schema.NamePathTemplate, "exact_match"),
	},
}
