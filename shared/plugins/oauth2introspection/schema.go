package oauth2introspection

import (
	"math"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name: "oauth2-introspection",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig([]schema.Field{
			schema.URL().Named("introspection_url").AsRequired().Described("URL of the introspection endpoint."),
			{
				Name:          "authorization_value",
				Type:          schema.String,
				Required:      true,
				Referenceable: true,
				Encrypted:     true,
				Description:   "Authorization header of introspection requests.",
			},
			{
				Name:        "ttl",
				Type:        schema.Number,
				Default:     30,
				Between:     []float64{0, math.MaxInt32},
				Description: "Seconds to cache an active token; 0 means until it expires.",
			},
			{Name: "token_type_hint", Type: schema.String, Description: "The token_type_hint of introspection requests."},
			schema.Timeout().Named("timeout").Defaults(10000).Described("Timeout of an introspection request, in milliseconds; 0 means the default."),
			schema.Timeout().Named("keepalive").Defaults(60000).Described("Milliseconds to keep an idle connection; 0 disables reuse."),
			{
				Name:        "introspect_request",
				Type:        schema.Boolean,
				Default:     false,
				Description: "Sends X-Request-Path and X-Request-Http-Method, and caches responses by them.",
			},
			schema.MapOf(schema.HeaderName(), schema.Field{Type: schema.String}).Named("custom_introspection_headers").Defaults(schema.Object{}).
				Described("Extra headers of introspection requests."),
			schema.OneOf("username", "client_id").Named("consumer_by").Defaults("username").
				Described("Claim that selects a consumer: username by its username, client_id by its custom_id."),
			schema.SetOf(schema.HeaderName()).Named("custom_claims_forward").Defaults([]any{}).Described("More claims to send upstream, as X-Credential-NAME."),
			{Name: "hide_credentials", Type: schema.Boolean, Default: true, Description: "Removes the token from the upstream request."},
			{Name: "run_on_preflight", Type: schema.Boolean, Default: true, Description: "Authenticates OPTIONS requests too."},
			{
				Name:        "anonymous",
				Type:        schema.String,
				Default:     "",
				LenMin:      new(0),
				Description: "ID or username of the consumer to use if authentication fails.",
			},
			idp.TokenPolicyField(),
		}...).With(schema.Public, "token_type_hint anonymous").DefaultingNulls(),
	},
}

type config struct {
	idp.TokenPolicy
	URL               string            `json:"introspection_url"`
	Authorization     string            `json:"authorization_value"`
	TTL               float64           `json:"ttl"`
	Hint              string            `json:"token_type_hint"`
	Timeout           float64           `json:"timeout"`
	Keepalive         int64             `json:"keepalive"`
	IntrospectRequest bool              `json:"introspect_request"`
	Headers           map[string]string `json:"custom_introspection_headers"`
	ConsumerBy        string            `json:"consumer_by"`
	CustomClaims      []string          `json:"custom_claims_forward"`
	HideCredentials   bool              `json:"hide_credentials"`
	RunOnPreflight    bool              `json:"run_on_preflight"`
	Anonymous         string            `json:"anonymous"`
}
