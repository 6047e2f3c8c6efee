package keyauth

import (
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name: "key-auth",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.ArrayOf(schema.HeaderName()).Named("key_names").AsRequired().Defaults([]any{"apikey"}).
				Described("Header, query parameter or body field names to read the key from, in order. Only the first key found is checked."),
			schema.Field{Name: "hide_credentials", Type: schema.Boolean, Default: true, Required: true}.
				Described("Remove the key before proxying."),
			schema.Field{Name: "anonymous", Type: schema.String}.
				Described("ID or username of the consumer as which requests with missing or wrong credentials pass. When unset, they get 401."),
			schema.Field{Name: "key_in_header", Type: schema.Boolean, Default: true, Required: true}.
				Described("Accept the key in a header."),
			schema.Field{Name: "key_in_query", Type: schema.Boolean, Default: true, Required: true}.
				Described("Accept the key in the query string."),
			schema.Field{Name: "key_in_body", Type: schema.Boolean, Default: false, Required: true}.
				Described("Accept the key in a form, JSON or multipart body."),
			schema.Field{Name: "key_in_bearer", Type: schema.Boolean, Default: false}.AsExtra().
				Described("Accept the key as a bearer token in Authorization, if the request has none of key_names."),
			schema.Field{Name: "run_on_preflight", Type: schema.Boolean, Default: true, Required: true}.
				Described("Also authenticate OPTIONS requests. If false, every OPTIONS request passes without credentials."),
			schema.Principals(),
			schema.PrincipalsCache(),
			// Accept the default of identity_realms, which dumps from some Kong versions list
			// explicitly. Its scope "cp" means the gateway's own consumers.
			schema.ArrayOf(schema.RecordOf(
				schema.Field{Name: "id", Type: schema.String}, schema.Field{Name: "region", Type: schema.String}, schema.OneOf("cp", "realm").Named("scope"),
			)).Named("identity_realms").Defaults([]any{schema.Object{"id": nil, "region": nil, "scope": "cp"}}).AsUnsupported().AsExtra(),
			schema.Field{Name: "realm", Type: schema.String}.AsOptional().
				Described("Realm in WWW-Authenticate."),
		).With(schema.Public, "anonymous realm"),
	},
}

// Credential is a typed keyauth_credentials entity.
type Credential struct {
	ID        string      `json:"id"`
	Key       string      `json:"key"`
	Consumer  *entity.Ref `json:"consumer"`
	Tags      []string    `json:"tags"`
	CreatedAt int64       `json:"created_at"`
	// ExpiresAt is the expiry time in Unix seconds; 0 means never.
	ExpiresAt float64 `json:"expires_at"`
	// KeyHash is the [Credential.Hash] of the key. If it is set, Key is "".
	KeyHash string `json:"key_hash,omitempty"`
	// SessionFingerprint is the [Credential.Fingerprint] from before the key was hashed, or "".
	SessionFingerprint string `json:"session_fingerprint,omitempty"`
}

// Credentials defines the keyauth_credentials entity, a consumer's API key.
var Credentials = &entity.Def{
	New:     func() any { return new(Credential) },
	HashKey: func(key string) string { return (&Credential{Key: key}).Hash() },
	Schema: schema.Describe(keyauthCredentialsDescriptions, &schema.Schema{
		Name:            "keyauth_credentials",
		PrimaryKey:      []string{"id"},
		EndpointKey:     "key",
		AdminName:       "key-auths",
		AdminNestedName: "key-auth",
		Workspaceable:   true,
		TTL:             true,
		Normalize:       normalizeHashed,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			schema.ForeignTo("consumers", "cascade").Named("consumer").AsRequired(),
			schema.Field{Name: "key", Type: schema.String, Auto: true, Unique: true}.AsOptional(),
			schema.Tags(),
			schema.Field{Name: "key_hash", Type: schema.String, Unique: true, Check: checkHash}.AsExtra(),
			schema.Field{Name: "key_hint", Type: schema.String, Check: checkHint, Visibility: schema.Public}.AsExtra(),
			schema.Field{Name: "session_fingerprint", Type: schema.String, Hidden: true}.AsExtra(),
		},
		Rules: []schema.Rule{schema.Matches(schema.NameText, "key")},
	}),
	Traits: trait.Entity{
		Additive: true,
		Proof:    func(schema.Object) string { return fieldKey },
		APIKey:   &trait.APIKey{Field: fieldKey, HashField: fieldKeyHash, Hash: keyHash, Settle: settleKey, Hashed: hashedForm, Expired: expiredHash},
	},
}

func expiredHash(credential any, now float64) (string, bool) {
	if c, ok := credential.(*Credential); ok && c.ExpiresAt > 0 && c.ExpiresAt <= now {
		return c.Hash(), true
	}
	return "", false
}
