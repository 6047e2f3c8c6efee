// Package forwardauth implements the forward-auth plugin, which asks an authorization server such as
// oauth2-proxy, Authelia or Open Policy Agent whether to allow each request. Without a decision, it
// denies the request.
package forwardauth

import (
	"encoding/json"
	"regexp"
	"slices"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/authserver"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
)

// Plugin is the forward-auth plugin. It runs after authentication plugins and before rate limits.
var Plugin = &pdk.Plugin{
	Name:     "forward-auth",
	Priority: 920,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    pdk.Build(authserver.Build),
	Traits: trait.Plugin{
		SendsSecrets:   trait.Nowhere,
		SecretAccess:   trait.Reads,
		Credentials:    secretNames,
		NeedsCountries: authserver.NeedsCountries,
		Denials:        denial.Declare(denial.List{Field: "config.upstream_headers", Removes: true, IgnoresCase: true}),
	},
}

// secretNames implements trait.Plugin.Credentials.
func secretNames(config json.RawMessage) trait.Credentials {
	sent := trait.ConfigNames(config, "request_headers")
	return trait.Credentials{Local: slices.DeleteFunc(sent, describesRequest.MatchString), Unnamed: true}
}

// describesRequest matches the standard headers that a server may need besides the credential.
var describesRequest = regexp.MustCompile(`(?i)^(accept(-.*)?|content-.*|host|origin|referer|user-agent|x-forwarded-(for|host|proto)|x-request-id|trace.*)$`)
