package relay

import (
	"context"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// Tool describes a call to [OwnRoutes] that a config defines, as that of an MCP tool does.
type Tool struct {
	// Route is the route whose config defines the tool. A call that leaves the route's Kubernetes namespace carries
	// neither the client's identity nor the client's certificate.
	Route *entity.Route
	// Headers names the headers that the config sets. Caches keep their values apart.
	Headers []string
	// OmitsClientHeaders is set if the call does not carry the client's headers, and so none of its hidden credentials.
	OmitsClientHeaders bool
}

type toolKey struct{}

// WithTool returns the context for the call of a tool.
func WithTool(ctx context.Context, t Tool) context.Context {
	return context.WithValue(ctx, toolKey{}, t)
}

// ToolOf returns what was passed to [WithTool], or the zero value.
func ToolOf(ctx context.Context) Tool {
	t, _ := ctx.Value(toolKey{}).(Tool)
	return t
}
