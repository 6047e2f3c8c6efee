package pdk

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
