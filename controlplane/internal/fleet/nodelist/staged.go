package nodelist

import (
	"cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// NodeStatus is the status of a node, whichever control plane it is connected to. Its maps and slices
// must not be changed. RefusedAt and Refusals also cover the entities that the node holds back because
// of the active rollout.
type NodeStatus struct {
	Row
	State State
	// Leaving means that the node is draining, has shut down cleanly or was revoked.
	Leaving bool
	// Waiting is nil when no request is waiting for a response.
	Waiting *nodereport.WaitingReport
}

// Statuses returns all known nodes, in no order.
func (l *List) Statuses() []NodeStatus {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]NodeStatus, 0, len(l.nodes))
	for _, n := range l.nodes {
		status := NodeStatus{n.Row, l.nodeStateLocked(n), n.Departed || n.report.Draining, n.report.Waiting}
		if why := l.heldByRolloutLocked(n); len(why) > 0 {
			status.RefusedAt, status.Refusals = cmp.Or(n.RefusedAt, new(n.Position)), append(why, n.Refusals...)
		}
		out = append(out, status)
	}
	return out
}

// heldByRolloutLocked returns the errors of the entities that a node holds back because of the active
// rollout.
func (l *List) heldByRolloutLocked(n *Node) []heldback.Refusal {
	if !l.staged.Includes(n.ID) {
		return nil
	}
	byRollout := func(e *heldback.Entity) bool { return e.Rollout == l.staged.ID }
	return heldback.RefusalsOf(n.heldBack.Matching(byRollout, n.heldBack.MayOmit(l.staged.Since)))
}

// DesiredPosition returns the position that the node should serve: the staged position if the node
// is in a rollout, and otherwise stable or its reduced form.
func (n *Node) DesiredPosition(stable store.Position) store.Position {
	if n.Reduced && n.Lacks.Has("listeners") && store.SameHistory(n.Position, stable) && n.Position.Revision == stable.Revision {
		return n.Position
	}
	if staged := n.list.staged; staged.Includes(n.ID) {
		return staged.Position
	}
	return stable
}
