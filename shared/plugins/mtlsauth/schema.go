package mtlsauth

import (
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name: "mtls-auth",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{Name: "ca_certificates", Type: schema.Array, Required: true, LenMin: new(1), Elements: &schema.Field{Type: schema.String, UUID: true}}.
				Described("IDs of the CA certificates that client certificates must chain to."),
			boolField("allow_partial_chain", false, "Whether an intermediate CA is trusted without its root."),
			boolField("send_ca_dn", false, "Whether the handshake sends the names of the CAs to the client."),
			schema.ArrayOf(schema.OneOf("username", "custom_id")).Named("consumer_by").Defaults([]any{"username", "custom_id"}).
				Described("Consumer fields that are compared with the subject names when no credential matches."),
			schema.Field{Name: "default_consumer", Type: schema.String}.
				Described("ID or username of the consumer for trusted certificates that match no other."),
			schema.Field{Name: "anonymous", Type: schema.String}.
				Described("ID or username of the consumer for requests that fail authentication. Without it they get 401."),
			boolField("skip_consumer_lookup", false, "Whether every trusted certificate is accepted without a consumer."),
			schema.OneOf("CN", "DN").Named("authenticated_group_by").Defaults("CN").
				Described("Part of the subject that acl sees as a group, with skip_consumer_lookup."),
			schema.ArrayOf(schema.Field{Type: schema.String}).Named("san_dirname_matcher").Defaults([]any{}).AsUnsupported(),
			numberField("cache_ttl", 60, "Seconds for which the verification of a certificate chain is cached."),
			schema.OneOf(modeSkip, modeBestEffort, modeStrict).Named("revocation_check_mode").Defaults(modeBestEffort).
				Described("OCSP and CRL checks. IGNORE_CA_ERROR accepts a certificate whose status is unavailable; STRICT rejects it."),
			numberField("cert_cache_ttl", defaultStatusTTL,
				"Seconds for which a revocation status is cached, at most until its next update. With the default, it is also refreshed every minute."),
			numberField("http_timeout", 30000, "Timeout of an OCSP or CRL request, in milliseconds."),
			boolField("ssl_verify", true, "Whether the certificates of HTTPS OCSP and CRL servers are verified."),
			schema.Host().Named("http_proxy_host").Described("Proxy for HTTP OCSP and CRL requests."),
			schema.Port().Named("http_proxy_port").Described("Port of http_proxy_host."),
			schema.Host().Named("https_proxy_host").Described("Proxy for HTTPS OCSP and CRL requests."),
			schema.Port().Named("https_proxy_port").Described("Port of https_proxy_host."),
		).With(schema.Public, "ca_certificates default_consumer anonymous").DefaultingNulls("consumer_by"),
	},
	Checks: []schema.EntityCheck{
		{MutuallyRequired: []string{"config.http_proxy_host", "config.http_proxy_port"}},
		{MutuallyRequired: []string{"config.https_proxy_host", "config.https_proxy_port"}},
	},
}

func boolField(name string, def bool, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.Boolean, Default: def, Description: description}
}

func numberField(name string, def int, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.Number, Default: def, Between: []float64{0, 1e9}, Description: description}
}

// Credential maps a subject name, optionally under one CA, to a consumer.
type Credential struct {
	ID            string      `json:"id"`
	Consumer      *entity.Ref `json:"consumer"`
	SubjectName   string      `json:"subject_name"`
	CACertificate *entity.Ref `json:"ca_certificate"`
	// LookupKey joins CACertificate and SubjectName, because data planes index single fields.
	LookupKey string   `json:"lookup_key"`
	Tags      []string `json:"tags"`
	CreatedAt int64    `json:"created_at"`
}

func lookupKey(caID, subjectName string) string { return caID + ":" + subjectName }

// Credentials defines the "mtls_auth_credentials" entity kind.
var Credentials = &entity.Def{
	New:     func() any { return new(Credential) },
	Indexes: []string{"lookup_key"},
	Schema: schema.Describe(mtlsAuthCredentialsDescriptions, &schema.Schema{
		Name:            "mtls_auth_credentials",
		PrimaryKey:      []string{"id"},
		CacheKey:        []string{"subject_name", "ca_certificate"},
		AdminName:       "mtls-auths",
		AdminNestedName: "mtls-auth",
		Workspaceable:   true,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			schema.ForeignTo("consumers", "cascade").Named("consumer").AsRequired(),
			{
				Name:        "subject_name",
				Type:        schema.String,
				Visibility:  schema.Public,
				Required:    true,
				Description: "Subject alternative name, or the common name of a certificate without any.",
			},
			schema.ForeignTo("ca_certificates", "cascade").Named("ca_certificate").
				Described("CA that the certificate must chain to. Without it, any CA of the plugin matches."),
			{Name: "lookup_key", Type: schema.String, Hidden: true, Extra: true},
			schema.Tags(),
		},
		Rules: []schema.Rule{schema.Matches(schema.NameText, "subject_name")},
		TransformFor: func(o schema.Object, _ schema.Op, _ schema.Object) error {
			o["lookup_key"] = lookupKey(schema.GetString(o, "ca_certificate.id"), schema.GetString(o, "subject_name"))
			return nil
		},
	}),
	Traits: trait.Entity{Additive: true, HeaderFields: []string{"subject_name"}},
}
