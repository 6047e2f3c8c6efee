package rpc

import (
	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

var roleToProto = map[pdk.Role]configv1.PluginRole{
	pdk.RoleUndeclared:     configv1.PluginRole_PLUGIN_ROLE_UNSPECIFIED,
	pdk.RoleAuthentication: configv1.PluginRole_PLUGIN_ROLE_AUTHENTICATION,
	pdk.RoleAuthorization:  configv1.PluginRole_PLUGIN_ROLE_AUTHORIZATION,
	pdk.RolePolicy:         configv1.PluginRole_PLUGIN_ROLE_POLICY,
	pdk.RoleOptional:       configv1.PluginRole_PLUGIN_ROLE_OPTIONAL,
}

// rolesOf returns the roles of plugins for a welcome. They are not part of the entities, because a role follows
// the installed plugin, while stored bytes and their root hash must not. Those of defined plugins are for the nodes
// that cannot read definitions. plugins may be nil.
func rolesOf(plugins *pluginset.Set) map[string]configv1.PluginRole {
	if plugins == nil {
		return nil
	}

	roles := map[string]configv1.PluginRole{}
	for _, p := range plugins.Ordered() {
		roles[p.Name] = roleToProto[p.Role]
	}
	for _, d := range plugins.Defined().All() {
		roles[d.Name] = roleToProto[d.Role()]
	}
	return roles
}
