package tcplog

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:       "Sends request logs over TCP or TLS.",
	Category:      layout.Logging,
	First:         layout.Paths("host port tls tls_sni ssl_verify"),
	Conditions:    []schema.FieldCondition{layout.OnlyIf("tls_sni ssl_verify", "tls")},
	OtherDefaults: map[string][]any{"ssl_verify": {false}},
	Rules:         []schema.Rule{schema.Matches(schema.NameHost, "tls_sni")},
}
