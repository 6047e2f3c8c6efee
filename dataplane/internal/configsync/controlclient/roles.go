package controlclient

import (
	"context"
	"fmt"
	"slices"

	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// announceRoles passes on the plugin roles of a welcome.
func (s *session) announceRoles(ctx context.Context, sent map[string]configv1.PluginRole) error {
	if s.c.o.AnnounceRoles == nil {
		return nil
	}
	roles := make(map[string]pdk.Role, len(sent))
	var optional []string
	for name, role := range sent {
		roles[name] = roleFromProto(role)
		if roles[name] == pdk.RoleOptional && s.c.o.Declarations.Bundled().ByName(name) == nil {
			optional = append(optional, name)
		}
	}
	slices.Sort(optional)
	s.c.keepOptionalPlugins(s.head.Lineage, optional)
	if err := s.c.o.AnnounceRoles(ctx, roles); err != nil {
		return fmt.Errorf("apply plugin roles: %w", err)
	}
	return nil
}

// optionalPlugins names the custom plugins that a store's control plane last declared optional. No other role needs
// to outlast the process, because a starting node blocks the routes of every other plugin that it lacks.
type optionalPlugins struct {
	lineage string
	names   []string
}

// keepOptionalPlugins keeps the names for peers, and for the next start.
func (c *Client) keepOptionalPlugins(lineage string, names []string) {
	c.optional.Store(&optionalPlugins{lineage, names})
	if c.o.Cache == nil {
		return
	}
	if err := c.o.Cache.SaveOptionalPlugins(lineage, names); err != nil {
		c.log.Error("cannot keep the plugins' roles in the disk cache", "error", err)
	}
}

// optionalPluginsOf returns the kept names if they came from the store with the given lineage, and nil otherwise.
func (c *Client) optionalPluginsOf(lineage string) []string {
	if kept := c.optional.Load(); kept != nil && kept.lineage == lineage {
		return kept.names
	}
	return nil
}

func roleFromProto(role configv1.PluginRole) pdk.Role {
	switch role {
	case configv1.PluginRole_PLUGIN_ROLE_UNSPECIFIED:
		return pdk.RoleUndeclared
	case configv1.PluginRole_PLUGIN_ROLE_AUTHENTICATION:
		return pdk.RoleAuthentication
	case configv1.PluginRole_PLUGIN_ROLE_AUTHORIZATION:
		return pdk.RoleAuthorization
	case configv1.PluginRole_PLUGIN_ROLE_OPTIONAL:
		return pdk.RoleOptional
	default: // also a role of a newer release
		return pdk.RolePolicy
	}
}
