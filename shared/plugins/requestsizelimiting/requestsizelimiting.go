// Package requestsizelimiting implements the request-size-limiting plugin, which rejects requests whose
// body is too large. It checks Content-Length if present, and otherwise counts the bytes received.
package requestsizelimiting

import (
	"math"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the request-size-limiting plugin.
var Plugin = &pdk.Plugin{
	Name:        "request-size-limiting",
	Priority:    951,
	Role:        pdk.RolePolicy,
	OnlyRefuses: true,
	Schema:      pluginSchema,
	Build:       pdk.Build(build),
	Traits:      trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Blind, GuardsEndpoints: true},
}

var pluginSchema = &schema.Schema{
	Name: "request-size-limiting",
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{Name: "allowed_payload_size", Type: schema.Integer, Default: 128}.
				Described("Maximum body size, in size_unit. A larger body gets 413, or 417 with Expect: 100-continue."),
			schema.OneOf("megabytes", "kilobytes", "bytes").Named("size_unit").Defaults("megabytes").AsRequired().
				Described("Unit of allowed_payload_size. A kilobyte is 1024 bytes."),
			schema.Field{Name: "require_content_length", Type: schema.Boolean, Default: false, Required: true}.
				Described("Respond 411 to requests without Content-Length, even a GET without a body. Chunked HTTP/1.1 requests are exempt."),
		),
	},
}

type config struct {
	AllowedPayloadSize   int64  `json:"allowed_payload_size"`
	SizeUnit             string `json:"size_unit"`
	RequireContentLength bool   `json:"require_content_length"`
}

type plugin struct {
	limit         int64
	requireLength bool
	logOnly       bool
	slot          int
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	unit := int64(1)
	switch c.SizeUnit {
	case "megabytes":
		unit = 1 << 20
	case "kilobytes":
		unit = 1 << 10
	}
	limit := int64(math.MaxInt64)
	if c.AllowedPayloadSize < math.MaxInt64/unit {
		limit = c.AllowedPayloadSize * unit
	}
	p := &plugin{limit: limit, requireLength: c.RequireContentLength, logOnly: env.LogOnly(), slot: env.Slot()}
	return pdk.Phases{Access: p.access, HeaderFilter: p.headerFilter}, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	q := &x.Request
	hasLength := q.Header.Has("Content-Length")
	switch {
	case hasLength && q.ContentLength > p.limit:
		return p.rejectTooLarge(x)
	case hasLength:
		return nil
	case p.requireLength && (q.ContentLength >= 0 || q.Proto >= 20): // 20 is HTTP/2; chunked HTTP/1.1 bodies are exempt
		return x.Fail(411, "A valid Content-Length header is required")
	case q.Buffered != nil && int64(len(q.Buffered)) > p.limit:
		return p.rejectTooLarge(x)
	case q.Body != nil:
		body := &countedBody{WrappedBody: pdk.WrappedBody{Body: q.Body}, remaining: p.limit, logOnly: p.logOnly}
		q.Body = body
		*x.Slot(p.slot) = body
	}
	return nil
}

// headerFilter replaces the response if the request body exceeded the limit while it was being proxied.
func (p *plugin) headerFilter(x *pdk.Exchange) error {
	body, _ := (*x.Slot(p.slot)).(*countedBody)
	r := &x.Response
	switch {
	case body == nil:
		return nil
	case body.exceeded.Load():
		if x.Source == pdk.SourceUpstream {
			r.Header.Reset()
		}
		return p.rejectTooLarge(x)
	case r.Body != nil && x.IsOpenStream():
		r.Body = &grpcResponse{WrappedBody: pdk.WrappedBody{Body: r.Body}, request: body, trailer: &r.Trailer}
	}
	return nil
}

const tooLargeMessage = "Request size limit exceeded"

func (p *plugin) rejectTooLarge(x *pdk.Exchange) error {
	status := 413
	if pdk.EqualFold(x.Request.Header.Get("Expect"), "100-continue") {
		status = 417
	}
	return x.WithReason("the body is larger than allowed_payload_size").Fail(status, tooLargeMessage)
}
