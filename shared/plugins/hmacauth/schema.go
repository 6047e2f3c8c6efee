package hmacauth

import (
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name: "hmac-auth",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{Name: "hide_credentials", Type: schema.Boolean, Default: true, Required: true}.Described("Remove the signature before proxying."),
			schema.Field{Name: "clock_skew", Type: schema.Number, Default: 300, Gt: new(float64(0))}.
				Described("Seconds by which the signed Date or X-Date may differ from the node's clock."),
			schema.Field{Name: "anonymous", Type: schema.String}.
				Described("ID or username of the consumer as which requests with missing or wrong credentials pass. When unset, they get 401."),
			schema.Field{Name: "validate_request_body", Type: schema.Boolean, Default: false, Required: true}.
				Described("Require every body to have a signed Digest header with its SHA-256. A signed digest is always verified."),
			schema.ArrayOf(schema.Field{Type: schema.String}).Named("enforce_headers").Defaults([]any{}).
				Described("Headers that the signature must list, in this exact spelling, or the request gets 401. A date is always required."),
			schema.ArrayOf(schema.OneOf("hmac-sha1", "hmac-sha256", "hmac-sha384", "hmac-sha512").And("hmac-sha224")).Named("algorithms").
				Defaults([]any{"hmac-sha1", "hmac-sha256", "hmac-sha384", "hmac-sha512"}).
				Described("Accepted algorithms. A signature with any other gets 401."),
			schema.Field{Name: "realm", Type: schema.String}.AsOptional().Described("Realm in WWW-Authenticate."),
		).With(schema.Public, "anonymous enforce_headers realm"),
	},
}

// Credential is a typed hmacauth_credentials entity.
type Credential struct {
	ID        string      `json:"id"`
	Consumer  *entity.Ref `json:"consumer"`
	Username  string      `json:"username"`
	Secret    string      `json:"secret"`
	Tags      []string    `json:"tags"`
	CreatedAt int64       `json:"created_at"`
}

// Credentials defines the hmacauth_credentials entity.
var Credentials = &entity.Def{
	New: func() any { return new(Credential) },
	Schema: schema.Describe(hmacauthCredentialsDescriptions, &schema.Schema{
		Name:            "hmacauth_credentials",
		PrimaryKey:      []string{"id"},
		EndpointKey:     "username",
		CacheKey:        []string{"username"},
		AdminName:       "hmac-auths",
		AdminNestedName: "hmac-auth",
		Workspaceable:   true,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			schema.ForeignTo("consumers", "cascade").Named("consumer").AsRequired(),
			{Name: "username", Type: schema.String, Visibility: schema.Public, Unique: true, Required: true},
			{Name: "secret", Type: schema.String, Auto: true},
			schema.Tags(),
		},
		Rules: []schema.Rule{schema.Matches(schema.NameText, "username")},
	}),
	Traits: trait.Entity{
		Additive:     true,
		Proof:        func(schema.Object) string { return "secret" },
		HeaderFields: []string{"username"},
	},
}
