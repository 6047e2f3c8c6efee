package pluginhost

import "github.com/sluice-gateway/sluice/shared/pdk"

// pruner is shared state that keeps data per entity, or data that expires.
type pruner interface {
	// Prune drops the data of entities that no longer exist, and expired data.
	Prune()
}

// SetWorkspaces sets the function that returns the current configuration by workspace name. Call
// it before the first Build.
func (h *Host) SetWorkspaces(current func() map[string]pdk.View) { h.workspaces = current }

// Workspaces returns the current configuration by workspace name, for a pruner.
func (n *node) Workspaces() map[string]pdk.View {
	if n.host.workspaces == nil {
		return nil
	}
	return n.host.workspaces()
}

func (h *Host) pruneSharedState() {
	for _, s := range statesOf[pruner](h) {
		s.state.Prune()
	}
}
