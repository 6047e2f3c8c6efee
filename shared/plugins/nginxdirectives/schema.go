package nginxdirectives

import "github.com/sluice-gateway/sluice/shared/schema"

var pluginSchema = &schema.Schema{
	Name: "nginx-directives",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{Name: "verify_client", Type: schema.String}.
				Described("As ssl_verify_client: on, optional, optional_no_ca or off. Each removes the client's ssl-client-* headers."),
			schema.Field{Name: "client_cas", Type: schema.String}.Described("CAs that verify client certificates, in PEM."),
			schema.Field{Name: "client_crl", Type: schema.String}.Described("Their revocation lists, in PEM."),
			schema.Field{Name: "client_depth", Type: schema.Integer, Between: []float64{0, 100}}.
				Described("Intermediate CAs that a chain may have. Unset means none."),
			schema.Field{Name: "client_subject", Type: schema.String}.Described("Regular expression that the subject DN must match."),
			schema.Field{Name: "client_error_page", Type: schema.String}.Described("Where to redirect a client whose certificate is missing or invalid."),
			schema.Field{Name: "pass_certificate", Type: schema.Boolean}.Described("Sends the client's certificate in ssl-client-cert."),
			schema.ArrayOf(schema.Field{Type: schema.String, UUID: true}).Named("ca_certificates").Described("CAs that the handshake names to the client."),
			directivesField().Named("http").
				Described("Directives of the http block. A map or geo takes its source, its variable, and then keys and values.").AsExtra(),
			schema.Field{Name: "geoip2", Type: schema.Boolean}.
				Described("Defines $geoip2_country_code and $geoip2_city_country_code. A node without the data of geoip_database then responds with 503.").
				AsExtra(),
			directivesField().Named("server").Described("Directives of the server block."),
			directivesField().Named("location").Described("Directives of the route's own location."),
			schema.Field{Name: "exact_match", Type: schema.String}.Described("The URI for which the route outranks all locations of the server block."),
			schema.Field{Name: "prefix_length", Type: schema.Integer}.
				Described(
					"Length of the route's prefix, which a prefix location must reach to outrank it. Unset means that the route is a regular expression.",
				),
			schema.Field{Name: "proxy_buffer_size", Type: schema.Integer, Between: []float64{1, 1 << 30}}.
				Described("Size that one response header may have, in bytes. The node's limit on all headers still applies."),
			schema.Field{Name: "connection_limit", Type: schema.Integer, Between: []float64{1, 65535}}.
				Described("Requests that one client address may have in flight on a node. Further ones get 503."),
			requestLimitField(),
			schema.Field{Name: "connection_zone", Type: schema.String}.Described("Configs with the same zone count together."),
			schema.ArrayOf(schema.IPOrCIDR()).Named("connection_exempt").Described("Clients without a limit."),
			schema.ArrayOf(schema.Field{Type: schema.Integer, Between: []float64{300, 599}}).Named("error_codes").
				Described("Statuses whose responses are replaced by that of error_url."),
			schema.Field{Name: "error_url", Type: schema.String}.
				Described("HTTP URL that serves error pages. It receives X-Code, X-Format and X-Original-URI."),
			schema.MapOf(schema.HeaderName(), schema.Field{Type: schema.String, LenMin: new(0)}).Named("error_headers").
				Described("Further headers for error_url."),
		).With(schema.Public, "exact_match connection_zone verify_client client_subject ca_certificates").With(schema.PublicURL, "error_url"),
	},
}

func directivesField() schema.Field {
	return schema.ArrayOf(schema.RecordOf(
		schema.Field{Name: "name", Type: schema.String, Required: true, Visibility: schema.Public}.
			Described("Name of the directive. The block of an if or location lasts until end."),
		schema.ArrayOf(schema.Field{Type: schema.String, LenMin: new(0)}).Named("args").
			Described("Its arguments, without quotes and without the parentheses of if."),
	))
}

type config struct {
	clientConfig
	HTTP             []directive       `json:"http"`
	GeoIP2           bool              `json:"geoip2"`
	Server           []directive       `json:"server"`
	Location         []directive       `json:"location"`
	ExactMatch       string            `json:"exact_match"`
	PrefixLength     *int              `json:"prefix_length"`
	ProxyBufferSize  int               `json:"proxy_buffer_size"`
	ConnectionLimit  int               `json:"connection_limit"`
	RequestLimit     requestLimit      `json:"request_limit"`
	ConnectionZone   string            `json:"connection_zone"`
	ConnectionExempt []string          `json:"connection_exempt"`
	ErrorCodes       []int             `json:"error_codes"`
	ErrorURL         string            `json:"error_url"`
	ErrorHeaders     map[string]string `json:"error_headers"`
}

type directive struct {
	Name string   `json:"name"`
	Args []string `json:"args"`
}
