package settings

import (
	"maps"
	"slices"
	"strings"
)

// vaultFields lists the FIELD names of the settings vault_KIND_FIELD, by KIND. These settings configure
// the built-in vaults, such as {vault://hcv/...}. They are validated with the same schema
// as the config of a vault entity.
var vaultFields = map[string][]string{
	"aws":    {"region", "endpoint_url", "assume_role_arn", "role_session_name", "sts_endpoint_url", "ttl", "neg_ttl", "resurrect_ttl", "decode_base64"},
	"azure":  {"vault_uri", "location", "type", "client_id", "tenant_id", "credentials_prefix", "ttl", "neg_ttl", "resurrect_ttl", "decode_base64"},
	"conjur": {"endpoint_url", "account", "auth_method", "login", "api_key", "ttl", "neg_ttl", "resurrect_ttl", "decode_base64"},
	"fs":     {"prefix", "ttl", "neg_ttl", "resurrect_ttl", "decode_base64"},
	"gcp":    {"project_id", "ttl", "neg_ttl", "resurrect_ttl", "decode_base64"},
	"hcv": {
		"protocol", "host", "port", "ssl_verify", "namespace", "mount", "kv", "auth_method", "token", "kube_role", "kube_auth_path",
		"kube_api_token_file", "approle_auth_path", "approle_role_id", "approle_secret_id", "approle_secret_id_file", "approle_response_wrapping",
		"cert_auth_role_name", "cert_auth_cert", "cert_auth_cert_key", "jwt_role", "oauth2_role_name", "oauth2_token_endpoint", "oauth2_client_id",
		"oauth2_client_secret", "oauth2_audiences", "ttl", "neg_ttl", "resurrect_ttl", "decode_base64",
	},
}

func vaultKeys() (list []Key) {
	for _, kind := range slices.Sorted(maps.Keys(vaultFields)) {
		for _, field := range vaultFields[kind] {
			list = append(list, Key{
				Name:        "vault_" + kind + "_" + field,
				Kind:        String,
				Planes:      BothPlanes,
				Secret:      slices.Contains([]string{"token", "api_key", "approle_secret_id", "cert_auth_cert_key", "oauth2_client_secret"}, field),
				Description: "Sets config." + vaultConfigName(field) + " of the built-in vault {vault://" + kind + "/...}.",
			})
		}
	}
	return list
}

func vaultConfigName(field string) string {
	return strings.Replace(field, "decode_base64", "base64_decode", 1)
}

// Vault returns the settings of a built-in vault, such as hcv, keyed by config field name.
func (s *Settings) Vault(kind string) map[string]string {
	fields := map[string]string{}
	for _, field := range vaultFields[kind] {
		if value := s.String("vault_" + kind + "_" + field); value != "" {
			fields[vaultConfigName(field)] = value
		}
	}
	return fields
}
