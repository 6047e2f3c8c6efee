package forwardauth

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/authserver"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name: "forward-auth",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{Name: "url", Type: schema.String, Required: true}.
				Described("HTTP or HTTPS URL of the authorization server. Its path and query may contain the variables of signin_url."),
			schema.OneOf(authserver.ModeHTTP, authserver.ModeOPA).Named("mode").Defaults(authserver.ModeHTTP).AsRequired().
				Described("With http, a 2xx response allows the request. With opa, url is a rule in the Data API of Open Policy Agent, whose result decides."),
			schema.OneOf(authserver.SpellingDecoded, authserver.SpellingEscaped).Named("path_spelling").AsExtra().
				Described("Spelling of input.request.http.path in mode opa: decoded as in /a b, or escaped as in /a%20b. If it is unset, the policy must allow both."),
			schema.HTTPMethod().Named("method").Described("Method of the authorization request in mode http. Defaults to GET."),
			schema.ArrayOf(schema.HeaderName()).Named("request_headers").
				Described("Client headers to send to the authorization server. Unset sends all but upstream_headers. Forwarding headers are always replaced."),
			schema.MapOf(schema.HeaderName(), schema.Field{Type: schema.String, Referenceable: true}).Named("headers").AsEncrypted().
				Described("Headers to add to the authorization request, such as a token for the server. With X-Sent-From: nginx-ingress-controller, X-Request-ID, X-Scheme and X-Auth-Request-Redirect are as in ingress-nginx."),
			schema.MapOf(schema.HeaderName(), schema.Field{Type: schema.String, LenMin: new(0)}).Named("header_templates").AsExtra().
				Described("Headers to set on the authorization request in mode http, with the variables of signin_url and of access logs, and $req_id. An empty value removes the header."),
			schema.ArrayOf(schema.HeaderName()).Named("upstream_headers").
				Described("Headers to copy from the authorization response to the upstream request. The client's own values are removed."),
			schema.HeaderName().Named("user_header").AsExtra().
				Described("Header of the authorization response that names the user for rate limits, caches and logs. Defaults to the first of upstream_headers with a usual name, such as X-Auth-Request-User, Remote-User or X-User-Id."),
			authserver.PolicyOnlyField(),
			schema.Field{Name: "signin_url", Type: schema.String, LenMin: new(1)}.
				Described(
					"URL or path to redirect to instead of responding 401. It may contain $scheme, $host, $http_host, $remote_addr, $request_method, $uri, $is_args, $args, $request_uri and $escaped_request_uri.",
				),
			schema.Field{Name: "timeout", Type: schema.Integer, Default: 5000, Required: true, Between: []float64{1, 300000}}.
				Described("Timeout of the whole authorization request, in milliseconds."),
			schema.Field{Name: "ssl_verify", Type: schema.Boolean, Default: true, Required: true}.
				Described("Verify the server's certificate against lua_ssl_trusted_certificate."),
		).With(schema.PublicURL, "url signin_url"),
	},
}
