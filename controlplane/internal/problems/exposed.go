package problems

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// credentialPlugins add credentials to the proxied request, which the workspace's other plugins can read or redirect.
var credentialPlugins = []string{"ai-proxy", "ai-proxy-advanced", "request-transformer-advanced", "upstream-oauth"}

// inspectCredentials records where a plugin outside the default workspace gets its credentials. Literal
// ones are left out, because a tenant can read them in the config anyway.
func (s *summary) inspectCredentials(plugins *schema.Schema, o schema.Object) {
	if s.workspace == "" || !slices.Contains(credentialPlugins, text(o, "name")) {
		return
	}
	if field, reach := plugins.Reaches(o); reach == schema.ReachEnvironment {
		s.report(exposedSecret, "%s uses the node's cloud identity, and the workspace's tenants can capture the credentials that it sends", field)
	}
	plugins.ReplaceReferences(o, func(reference string) string {
		if r, err := schema.ParseReference(reference); err == nil {
			s.vaults = append(s.vaults, groupOf(prefixed, s.workspace+r.Vault))
		}
		return reference
	})
}

// usesForeignVault reports whether a plugin refers to a vault that its workspace does not have.
func (x *index) usesForeignVault(s *summary) bool {
	return slices.ContainsFunc(s.vaults, func(vault group) bool { return len(x.groups[vault]) == 0 })
}
