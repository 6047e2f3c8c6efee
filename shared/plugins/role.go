package plugins

import "github.com/sluice-gateway/sluice/shared/pdk"

// Role returns the role of the named plugin. A bundled plugin has its role even if it is not enabled.
func (r *Registry) Role(name string) pdk.Role {
	for _, registry := range []*Registry{r, Bundled()} {
		if p := registry.ByName(name); p != nil {
			return p.Role
		}
	}
	return pdk.RoleUndeclared
}
