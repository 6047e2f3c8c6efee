package airesponsetransformer

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Rewrites the response body, and optionally its status and headers, with an LLM.",
	Category: layout.AI,
	First:    layout.Paths("prompt llm"),
	Groups: []schema.FieldGroup{
		layout.Group("Connection", "http_timeout https_verify max_request_body_size"),
		layout.Group("Outgoing proxy", "http_proxy* https_proxy*"),
	},
	Multiline: layout.Paths("prompt"),
}
