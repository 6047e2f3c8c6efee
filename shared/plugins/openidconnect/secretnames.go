package openidconnect

import (
	"encoding/json"
	"slices"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
)

// secretNames implements trait.Plugin.Credentials.
func secretNames(config json.RawMessage) trait.Credentials {
	read := trait.ConfigNames(config, "bearer_token_header_name", "refresh_token_param_name", "id_token_param_name")
	read = append(read, "Access-Token", "X-Access-Token", "access_token", "password", "client_secret")
	read = append(read, "id_token", "refresh_token") // a login's redirects can lead to any route

	sent := trait.ConfigNames(config,
		"upstream_access_token_header", "upstream_id_token_header", "upstream_refresh_token_header",
		"downstream_access_token_header", "downstream_id_token_header", "downstream_refresh_token_header")
	copied := trait.ConfigNames(config,
		"token_headers_client", "token_post_args_client", "userinfo_headers_client", "userinfo_query_args_client",
		"introspection_headers_client", "introspection_post_args_client", "introspection_post_args_client_headers")
	copied = slices.DeleteFunc(copied, func(name string) bool { return !trait.SuggestsCredential(name) })
	return trait.Credentials{Read: read, Local: slices.Concat(sent, copied, []string{"code", "id_token_hint", "tokens"})}
}
