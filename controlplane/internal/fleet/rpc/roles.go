package rpc

import (
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

var roleToProto = map[pdk.Role]configv1.PluginRole{
	pdk.RoleUndeclared:     configv1.PluginRole_PLUGIN_ROLE_UNSPECIFIED,
	pdk.RoleAuthentication: configv1.PluginRole_PLUGIN_ROLE_AUTHENTICATION,
	pdk.RoleAuthorization:  configv1.PluginRole_PLUGIN_ROLE_AUTHORIZATION,
	pdk.RolePolicy:         configv1.PluginRole_PLUGIN_ROLE_POLICY,
	pdk.RoleOptional:       configv1.PluginRole_PLUGIN_ROLE_OPTIONAL,
}

// rolesOf returns the roles of plugins for a welcome. They are not part of the entities, because a role follows
// the installed plugin, while stored bytes and their root hash must not.
func rolesOf(plugins []*pdk.Plugin) map[string]configv1.PluginRole {
	roles := make(map[string]configv1.PluginRole, len(plugins))
	for _, p := range plugins {
		roles[p.Name] = roleToProto[p.Role]
	}
	return roles
}
