package pluginset

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// IsGuard reports whether a plugin's job is to refuse some requests, as that of a login, an access list, a limit or a validator is.
func IsGuard(p *pdk.Plugin) bool {
	return p.OnlyRefuses || p.Traits.EndsRequests || p.Traits.ChecksSignature || ControlsAccess(p)
}

// ControlsAccess reports whether a plugin is a guard that decides by who the caller is: a login or an access list.
func ControlsAccess(p *pdk.Plugin) bool {
	if Authenticates(p) {
		return !p.Traits.OptionalLogin
	}
	return p.Role == pdk.RoleAuthorization && !p.Traits.NoGuard
}

// Authenticates reports whether a plugin is a login. One that was written for Kong declares no role, and is
// recognized by its config.anonymous field.
func Authenticates(p *pdk.Plugin) bool {
	if p.Role != pdk.RoleUndeclared || p.Schema == nil {
		return p.Role == pdk.RoleAuthentication
	}
	config := p.Schema.Field("config")
	return config != nil && slices.ContainsFunc(config.Fields, func(f schema.Field) bool { return f.Name == "anonymous" })
}
