package jwt

import (
	"cmp"
	"errors"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name: "jwt",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.SetOf(schema.Field{Type: schema.String}).Named("uri_param_names").Defaults([]any{"jwt"}).
				Described("Query parameters to read the token from."),
			schema.SetOf(schema.Field{Type: schema.String}).Named("cookie_names").Defaults([]any{}).Described("Cookies to read the token from."),
			schema.Field{Name: "key_claim_name", Type: schema.String, Default: "iss"}.
				Described("Claim whose value must equal the key of a consumer's JWT credential. That credential verifies the signature."),
			schema.Field{Name: "secret_is_base64", Type: schema.Boolean, Default: false, Required: true}.Described("Decode credential secrets from base64."),
			schema.SetOf(schema.OneOf("exp", "nbf")).Named("claims_to_verify").
				Described("Time claims that a token must have. Both are checked whenever they are present, nbf with a minute of clock skew."),
			schema.Field{Name: "anonymous", Type: schema.String}.
				Described("ID or username of the consumer as which requests with missing or wrong credentials pass. When unset, they get 401."),
			schema.Field{Name: "run_on_preflight", Type: schema.Boolean, Default: true, Required: true}.
				Described("Also authenticate OPTIONS requests. If false, every OPTIONS request passes without credentials."),
			schema.Field{
				Name:    "maximum_expiration",
				Type:    schema.Number,
				Default: 0,
				Between: []float64{0, 31536000},
			}.Described("Maximum remaining lifetime of a token, in seconds; one that expires later gets 401. 0 is unlimited."),
			schema.SetOf(schema.Field{Type: schema.String}).Named("header_names").Defaults([]any{"authorization"}).
				Described("Headers to read the token from. A value that does not start with Bearer is ignored."),
			schema.Field{Name: "realm", Type: schema.String}.AsOptional().Described("Realm in WWW-Authenticate."),
		).With(schema.Public, "uri_param_names cookie_names key_claim_name anonymous header_names realm"),
	},
	Checks: []schema.EntityCheck{{Conditional: &schema.Conditional{
		If:        "config.maximum_expiration",
		IfMatch:   schema.Field{Gt: new(float64(0))},
		Then:      "config.claims_to_verify",
		ThenMatch: schema.Field{Contains: "exp"},
	}}},
}

// Credential is a jwt_secrets entity.
type Credential struct {
	ID           string      `json:"id"`
	Consumer     *entity.Ref `json:"consumer"`
	Key          string      `json:"key"`
	Secret       string      `json:"secret"`
	RSAPublicKey string      `json:"rsa_public_key"`
	Algorithm    string      `json:"algorithm"`
	Tags         []string    `json:"tags"`
	CreatedAt    int64       `json:"created_at"`
}

// Credentials defines the "jwt_secrets" entity kind.
var Credentials = &entity.Def{
	New: func() any { return new(Credential) },
	Schema: schema.Describe(jwtSecretsDescriptions, &schema.Schema{
		Name:            "jwt_secrets",
		PrimaryKey:      []string{"id"},
		EndpointKey:     "key",
		CacheKey:        []string{"key"},
		AdminName:       "jwts",
		AdminNestedName: "jwt",
		Workspaceable:   true,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			schema.ForeignTo("consumers", "cascade").Named("consumer").AsRequired(),
			schema.Field{Name: "key", Type: schema.String, Visibility: schema.Public, Auto: true, Unique: true}.AsOptional(),
			{Name: "secret", Type: schema.String, Auto: true},
			{Name: "rsa_public_key", Type: schema.String, Visibility: schema.Public},
			schema.OneOf("HS256", "HS384", "HS512", "RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512", "EdDSA").
				And("ESP256", "ESP384", "ESP512", "Ed25519", "ES256K", "ESB256", "ESB320", "ESB384", "ESB512", "Ed448").
				Except("ES256K", "ESB256", "ESB320", "ESB384", "ESB512", "Ed448").
				Named("algorithm").Defaults("HS256"),
			schema.Tags(),
		},
		Rules: []schema.Rule{
			schema.Ignored("rsa_public_key").If("algorithm", "HS256", "HS384", "HS512").
				Because("algorithm is HS256 (the default), HS384 or HS512; set it to the tokens' algorithm, such as RS256"),
			schema.Matches(schema.NameText, "key"),
		},
		Checks: []schema.EntityCheck{{Conditional: &schema.Conditional{
			If: "algorithm",
			IfMatch: schema.Field{MatchAny: &schema.PatternSet{Patterns: []string{
				"^RS256$", "^RS384$", "^RS512$", "^PS256$", "^PS384$", "^PS512$", "^EdDSA$",
			}}},
			Then:      "rsa_public_key",
			ThenMatch: schema.Field{Required: true, Check: checkPublicKey, CheckName: "public_key"},
		}}},
	}),
	Traits: trait.Entity{Additive: true, Proof: proofField, HeaderFields: []string{"key"}},
}

func checkPublicKey(v any) error {
	text, _ := v.(string)
	if _, err := parsePublicKey(text); err != nil {
		return errors.New("invalid key")
	}
	return nil
}

func proofField(credential schema.Object) string {
	if strings.HasPrefix(cmp.Or(schema.GetString(credential, "algorithm"), "HS256"), "HS") {
		return "secret"
	}
	return "rsa_public_key"
}
