package acme

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:  "Automatic HTTPS: gets certificates from Let's Encrypt or another ACME v2 CA, and renews them.",
	Category: layout.Security,
	First:    layout.Paths("account_email tos_accepted domains storage dns.provider dns.cloudflare dns.route53 dns.rfc2136"),
	Groups: []schema.FieldGroup{
		layout.Group("Certificate authority", "api_uri eab_* account_key preferred_chain"),
		layout.Group("Certificates", "profile cert_type rsa_key_size renew_threshold_days allow_any_domain fail_backoff_minutes enable_ipv4_common_name"),
		layout.Group("DNS propagation", "dns"),
		layout.Group("Redis", "storage_config.redis"),
		layout.Group("Consul", "storage_config.consul"),
		layout.Group("HashiCorp Vault", "storage_config.vault"),
	},
	Conditions: []schema.FieldCondition{
		layout.OnlyIf("rsa_key_size", "cert_type", "rsa"),
		layout.OnlyIf("dns.resolvers dns.propagation_*", "dns.provider"),
		layout.OnlyIf("dns.cloudflare", "dns.provider", "cloudflare"),
		layout.OnlyIf("dns.route53", "dns.provider", "route53"),
		layout.OnlyIf("dns.rfc2136", "dns.provider", "rfc2136"),
		layout.OnlyIf("storage_config.shm", "storage", "shm"),
		layout.OnlyIf("storage_config.redis", "storage", "redis"),
		layout.OnlyIf("storage_config.consul", "storage", "consul"),
		layout.OnlyIf("storage_config.vault", "storage", "vault"),
		layout.OnlyIf("storage_config.vault.auth_path storage_config.vault.auth_role storage_config.vault.jwt_path",
			"storage_config.vault.auth_method", "kubernetes"),
	},
	Rules: []schema.Rule{
		schema.Ignored("storage_config.shm.shm_name").Because("shm means the control plane's store"),
		schema.Risk("A CA with terms of service refuses a new account. Read them, and set it to true.").Unless("tos_accepted"),
		schema.RefersTo("account_key.key_id", "keys.kid"),
		schema.RefersTo("account_key.key_set", "key_sets.name"),
		schema.NeedsStore("its account and certificates, which it must order again").If("storage", "kong", "shm"),
		schema.NeedsStore("the data planes' copies of its certificates, until it has read them again").Unless("storage", "kong", "shm"),
		schema.Matches(schema.NameHost, "domains").In(withoutWildcard),
		schema.Matches(schema.NameHost, "storage_config.vault.tls_server_name"),
		schema.Matches(schema.NameText, "preferred_chain profile"),
	},
	OtherDefaults: map[string][]any{"storage_config.redis.ssl_verify": {false}},
}

func withoutWildcard(domain string) string { return strings.TrimPrefix(domain, wildcardPrefix) }
