package pdk

import "context"

// EndpointScope says whose data an Admin API endpoint of a plugin serves.
type EndpointScope uint8

// Scopes of endpoints.
const (
	// GatewayScope endpoints serve all workspaces. Workspace-bound callers are refused.
	GatewayScope EndpointScope = iota + 1
	// WorkspaceScope endpoints limit what they read and change to EndpointWorkspace.
	WorkspaceScope
)

type workspaceKey struct{}

// WithEndpointWorkspace limits the context of an endpoint to a workspace. Only the host calls it.
func WithEndpointWorkspace(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, workspaceKey{}, id)
}

// EndpointWorkspace returns the workspace that a call of an endpoint is limited to, as in
// Exchange.Workspace. limited is false when the call covers all workspaces.
func EndpointWorkspace(ctx context.Context) (id string, limited bool) {
	id, limited = ctx.Value(workspaceKey{}).(string)
	return id, limited
}
