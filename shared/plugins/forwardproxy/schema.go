package forwardproxy

import (
	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name: "forward-proxy",
	Checks: []schema.EntityCheck{
		{AtLeastOneOf: []string{"config.http_proxy_host", "config.https_proxy_host"}},
		{MutuallyRequired: []string{"config.http_proxy_host", "config.http_proxy_port"}},
		{MutuallyRequired: []string{"config.https_proxy_host", "config.https_proxy_port"}},
		{MutuallyRequired: []string{"config.auth_username", "config.auth_password"}},
	},
	Fields: []schema.Field{
		schema.ProtocolsHTTP(),
		withOlderNames(schema.PluginConfig(
			schema.Host().Named("http_proxy_host").Described("Proxy for plaintext upstreams. Defaults to https_proxy_host."),
			schema.Port().Named("http_proxy_port").Described("Port of http_proxy_host."),
			schema.Host().Named("https_proxy_host").Described("Proxy for TLS upstreams. Defaults to http_proxy_host."),
			schema.Port().Named("https_proxy_port").Described("Port of https_proxy_host."),
			schema.OneOf("http").Named("proxy_scheme").Defaults("http").Described("Protocol of the connection to the proxy."),
			schema.Field{Name: "auth_username", Type: schema.String, Referenceable: true}.Described("Username for Basic authentication to the proxy."),
			schema.Field{Name: "auth_password", Type: schema.String, Referenceable: true}.AsEncrypted().Described("Password of auth_username."),
			schema.Field{Name: "https_verify", Type: schema.Boolean, Default: true}.
				Described("Verify the upstream's certificate. With false, only a service with tls_verify: true is verified."),
			schema.ArrayOf(schema.UUID()).Named("ca_certificates").Described("IDs of the CAs that https_verify trusts instead of the service's."),
			schema.OneOf("append", "transparent", "delete").Named("x_headers").Defaults("append").
				Described("Whether to add this hop to X-Real-IP and X-Forwarded-For, -Proto, -Host and -Port, pass them on as received, or remove them. Received values count only from trusted_ips."),
			schema.Field{Name: "allow_response_buffering", Type: schema.Boolean, Default: false}.AsExtra().
				Described("Other plugins' response phase always runs, whatever this says."),
			schema.Field{Name: "keepalive_idle_timeout", Type: schema.Integer}.AsUnsupported().AsExtra(),
			schema.Field{Name: "keepalive_pool_size", Type: schema.Integer}.AsUnsupported().AsExtra(),
		).DefaultingNulls()),
	},
}

// withOlderNames adds proxy_host and proxy_port, which the dumps of Kong 2 have.
func withOlderNames(record schema.Field) schema.Field {
	for _, old := range []schema.Field{schema.Host().Named("proxy_host"), schema.Port().Named("proxy_port")} {
		record.Shorthands = append(record.Shorthands, schema.Shorthand{Field: old, Expand: func(v any) (schema.Object, error) {
			if v == nil {
				return schema.Object{}, nil
			}
			return schema.Object{"http_" + old.Name: v}, nil
		}})
	}
	return record
}

type config struct {
	HTTPHost  string   `json:"http_proxy_host"`
	HTTPPort  int      `json:"http_proxy_port"`
	HTTPSHost string   `json:"https_proxy_host"`
	HTTPSPort int      `json:"https_proxy_port"`
	Username  string   `json:"auth_username"`
	Password  string   `json:"auth_password"`
	Verify    bool     `json:"https_verify"`
	CAs       []string `json:"ca_certificates"`
	XHeaders  string   `json:"x_headers"`
	Buffering bool     `json:"allow_response_buffering"` // unused: the response phase always runs
}
