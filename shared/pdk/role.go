package pdk

import (
	"slices"
)

// Role declares what a plugin does for a route. It decides what happens to the route's requests when a
// node cannot build one of the plugin's configs and has no earlier version of it.
type Role uint8

const (
	// RoleUndeclared is the default. Routes that the node already serves continue without the plugin, and
	// all others respond with 503.
	RoleUndeclared Role = iota
	// RoleAuthentication is for a plugin that establishes who the caller is. Without it, requests get 503.
	RoleAuthentication
	// RoleAuthorization is for a plugin that decides who may use a route. Without it, requests get 503.
	RoleAuthorization
	// RolePolicy is for a plugin that limits, validates, changes or responds to requests. Without it,
	// requests get 503.
	RolePolicy
	// RoleOptional is for a plugin that protects nothing, such as a logger or a cache. Requests are served
	// without it.
	RoleOptional
)

var roleNames = []string{"", "authentication", "authorization", "policy", "optional"}

// Name returns the role as Lua plugins and plugin servers declare it, or "" for RoleUndeclared.
// For bundled plugins.
func (r Role) Name() string { return roleNames[r] }

// RoleNamed returns the declared role that has a name, or RoleUndeclared and false.
// For bundled plugins.
func RoleNamed(name string) (Role, bool) {
	i := max(slices.Index(roleNames, name), 0)
	return Role(i), i > 0
}
