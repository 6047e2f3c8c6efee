package acme

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name: "acme",
	Fields: []schema.Field{
		schema.NoConsumer(), schema.NoService(), schema.NoRoute(), schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{Name: "account_email", Type: schema.String, Match: "%w*%p*@+%w*%.?%w*", Required: true, Referenceable: true, Encrypted: true}.
				Described("Address that the account at the authority is for."),
			schema.RecordOf(
				schema.Field{Name: "key_id", Type: schema.String, Required: true}.Described("The kid of an entity of the kind keys."),
				schema.Field{Name: "key_set", Type: schema.String}.Described("Name of the key set that it is in."),
			).Named("account_key").AsOptional().Described("Private key of the account; unset makes one."),
			schema.URL().Named("api_uri").Defaults("https://acme-v02.api.letsencrypt.org/directory").
				Described("Directory of the authority."),
			schema.Field{Name: "tos_accepted", Type: schema.Boolean, Default: false}.Described("Whether you agree to the terms of Let's Encrypt."),
			schema.Field{Name: "eab_kid", Type: schema.String, Referenceable: true, Encrypted: true}.
				Described("Number that the authority knows you by already, for those that ask for it."),
			schema.Field{Name: "eab_hmac_key", Type: schema.String, Referenceable: true, Encrypted: true}.
				Described("Key that goes with eab_kid, in base64url."),
			schema.OneOf("rsa", "ecc").Named("cert_type").Defaults("rsa").Described("Kind of the certificates' keys."),
			schema.Field{Name: "rsa_key_size", Type: schema.Number, Default: 4096, OneOf: []any{2048, 3072, 4096}}.
				Described("Bits of the certificates' keys, for rsa."),
			schema.Field{Name: "renew_threshold_days", Type: schema.Number, Default: 14}.
				Described("Days before its end from which on a certificate is renewed."),
			schema.ArrayOf(schema.WildcardHost()).Named("domains").Described("Names that certificates are made for; *.example.com allows all below it."),
			schema.Field{Name: "allow_any_domain", Type: schema.Boolean, Default: false}.Described("Whether certificates are made for every name that clients ask for."),
			schema.Field{Name: "fail_backoff_minutes", Type: schema.Number, Default: 5}.Described("Minutes that a name is left alone after a failure."),
			schema.OneOf("kong", "shm", "redis", "consul", "vault").Named("storage").Defaults("shm").
				Described("Where accounts and certificates are kept: kong is the control plane itself; shm is not possible here."),
			storageConfig(),
			schema.Field{Name: "preferred_chain", Type: schema.String}.Described("Name of the root that certificates should lead to, where there is a choice."),
			schema.Field{Name: "enable_ipv4_common_name", Type: schema.Boolean, Default: true}.Described("Whether an IPv4 address counts as a name."),
		).Reaching(schema.ReachFiles | schema.ReachAllTraffic), // jwt_path, and every TLS handshake
	},
	Checks: []schema.EntityCheck{
		{Conditional: &schema.Conditional{
			If:      "config.api_uri",
			IfMatch: schema.Field{OneOf: []any{"https://acme-v02.api.letsencrypt.org", "https://acme-staging-v02.api.letsencrypt.org"}},
			Then:    "config.tos_accepted", ThenMatch: schema.Field{Eq: schema.Must(true)},
			ThenErr: "terms of service must be accepted, see https://letsencrypt.org/repository/",
		}},
		redisNeeds("host"), redisNeeds("port"),
		{Fields: []string{"config.storage"}, FuncName: "storage", Func: checkStorage},
	},
}

func redisNeeds(name string) schema.EntityCheck {
	return schema.EntityCheck{Conditional: &schema.Conditional{
		If: "config.storage", IfMatch: schema.Field{Eq: schema.Must(storageRedis)},
		Then: "config.storage_config.redis." + name, ThenMatch: schema.Field{Required: true},
	}}
}

// checkStorage refuses the memory of one node: there is a control plane, and others.
func checkStorage(o schema.Object) error {
	if config, _ := o["config"].(schema.Object); config["storage"] == "shm" {
		return errors.New(`"shm" storage can't be used in Hybrid mode; use "kong", which needs nothing else, or "redis", "consul" or "vault"`)
	}
	return nil
}

func storageConfig() schema.Field {
	text := func(name, text string) schema.Field {
		return schema.Field{Name: name, Type: schema.String}.Described(text)
	}
	flag := func(name string, value bool) schema.Field {
		return schema.Field{Name: name, Type: schema.Boolean, Default: value}
	}
	token := schema.Field{Name: "token", Type: schema.String, Referenceable: true}.Described("Token that is sent along.")
	timeout := schema.Field{Name: "timeout", Type: schema.Number}.Described("Milliseconds for a request; unset is 2000.")
	redis := schema.RecordOf(append(schema.RedisServer(),
		schema.RecordOf(
			schema.Field{Name: "namespace", Type: schema.String, Default: "", LenMin: new(0), Required: true, CheckName: "namespace", Check: checkNamespace}.
				Described("What all keys begin with."),
			schema.Field{Name: "scan_count", Type: schema.Number, Default: 10, NotRequired: true}.Described("Keys that Redis looks at in a step of a list."),
		).Named("extra_options").AsRequired(),
	)...).Named(storageRedis).AsRequired()
	redis.Shorthands = []schema.Shorthand{
		moved("auth", schema.Field{Type: schema.String, LenMin: new(0)}, "password"),
		moved("ssl_server_name", schema.Field{Type: schema.String}, "server_name"),
		moved("namespace", schema.Field{Type: schema.String, LenMin: new(0)}, "extra_options", "namespace"),
		moved("scan_count", schema.Field{Type: schema.Integer}, "extra_options", "scan_count"),
	}
	return schema.RecordOf(
		schema.RecordOf(text("shm_name", "Not used.").Defaults("kong")).Named("shm").AsRequired(),
		schema.RecordOf().Named(storageKong).AsRequired(),
		redis,
		schema.RecordOf(
			flag("https", false), schema.Host().Named("host"), schema.Port().Named("port"),
			text("kv_path", "Folder of the keys; unset is acme."), timeout, token,
		).Named(storageConsul).AsRequired(),
		schema.RecordOf(
			flag("https", false), schema.Host().Named("host"), schema.Port().Named("port"),
			text("kv_path", "Mount and folder of the secrets (KV version 2); unset is acme."), timeout, token,
			flag("tls_verify", true), text("tls_server_name", "Name in the server's certificate; unset is host."),
			schema.OneOf("token", "kubernetes").Named("auth_method").Defaults("token"),
			text("auth_path", "Path of the method kubernetes; unset is kubernetes."),
			text("auth_role", "Role to log in as."),
			text("jwt_path", "File with the token of the service account."),
		).Named(storageVault).AsRequired(),
	).Named("storage_config").AsRequired()
}

// moved is what a field of redis was called before.
func moved(old string, f schema.Field, path ...string) schema.Shorthand {
	f.Name = old
	f.Deprecation = &schema.Deprecation{
		Message: fmt.Sprintf("acme: config.storage_config.redis.%s is deprecated, please use config.storage_config.redis.%s instead",
			old, strings.Join(path, ".")),
		RemovalInVersion: "4.0", ReplacedWith: []schema.Replacement{{Path: path}},
	}
	return schema.Shorthand{Field: f}
}

func checkNamespace(v any) error {
	name, _ := v.(string)
	for _, word := range []string{renewPrefix, renewLastRun, pairPrefix} {
		if strings.HasPrefix(name, word) {
			return fmt.Errorf("namespace can't be prefixed with reserved word: %s", word)
		}
	}
	return nil
}

// Stored is a typed acme_storage entity.
type Stored struct {
	ID        string `json:"id"`
	Key       string `json:"key"`
	Value     string `json:"value"`
	CreatedAt int64  `json:"created_at"`
	// ExpiresAt is in seconds since 1970, 0 for never.
	ExpiresAt float64 `json:"expires_at"`

	once sync.Once
	pair *tls.Certificate
	err  error
}

// Storage is the kind "acme_storage": answers to challenges and certificates that nodes
// serve, and with storage kong all else.
var Storage = &entity.Def{
	New: func() any { return new(Stored) },
	Schema: &schema.Schema{
		Name:       "acme_storage",
		PrimaryKey: []string{"id"},
		CacheKey:   []string{"key"},
		TTL:        true,
		Runtime:    true,
		Fields: []schema.Field{
			schema.ID(),
			{Name: "key", Type: schema.String, Required: true, Unique: true, Auto: true},
			{Name: "value", Type: schema.String, Required: true, Auto: true},
			schema.CreatedAt(),
		},
	},
}
