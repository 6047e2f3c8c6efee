package controlclient

import (
	"context"
	"fmt"

	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// announceRoles passes on the plugin roles of a welcome.
func (s *session) announceRoles(ctx context.Context, sent map[string]configv1.PluginRole) error {
	if s.c.o.AnnounceRoles == nil || len(sent) == 0 {
		return nil
	}
	roles := make(map[string]pdk.Role, len(sent))
	for name, role := range sent {
		roles[name] = roleFromProto(role)
	}
	if err := s.c.o.AnnounceRoles(ctx, roles); err != nil {
		return fmt.Errorf("apply plugin roles: %w", err)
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
