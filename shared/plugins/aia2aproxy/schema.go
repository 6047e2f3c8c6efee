package aia2aproxy

import "github.com/sluice-gateway/sluice/shared/schema"

var pluginSchema = &schema.Schema{
	Name: "ai-a2a-proxy",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			sizeField("max_request_body_size", 0, "Most bytes in a request body that is examined or logged. Larger ones are still proxied. 0 means no limit."),
			schema.RecordOf(
				schema.Field{
					Name:        "log_statistics",
					Type:        schema.Boolean,
					Default:     false,
					Description: "Include each call's method, task and latency in log entries and traces.",
				},
				schema.Field{
					Name:        "log_payloads",
					Type:        schema.Boolean,
					Default:     false,
					Description: "Include request and response bodies in log entries. Requires log_statistics.",
				},
				sizeField("max_payload_size", 1, "Most bytes that are logged of each body."),
			).Named("logging").Described("What log entries include.").AsRequired().DefaultingNulls(),
		).DefaultingNulls(),
	},
}

func sizeField(name string, least float64, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.Integer, Default: 1 << 20, Between: []float64{least, 1<<31 - 1}, Description: description}
}

type config struct {
	MaxRequestBodySize int64 `json:"max_request_body_size"`
	Logging            struct {
		Statistics     bool `json:"log_statistics"`
		Payloads       bool `json:"log_payloads"`
		MaxPayloadSize int  `json:"max_payload_size"`
	} `json:"logging"`
}
