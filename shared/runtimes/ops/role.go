package ops

import (
	"fmt"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// ParseRole returns the role that a Lua plugin or a plugin server declares by name. nil declares none.
func ParseRole(declared any) (pdk.Role, error) {
	name, _ := declared.(string)
	if role, ok := pdk.RoleNamed(name); ok || declared == nil {
		return role, nil
	}
	return pdk.RoleUndeclared, fmt.Errorf("got %q, expected authentication, authorization, policy or optional", fmt.Sprint(declared))
}
