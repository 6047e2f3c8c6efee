package admin

import (
	"context"
	"encoding/json"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Fleet is the Admin API's view of the data planes. It is safe for concurrent use.
type Fleet interface {
	// Nodes returns the listed data planes, sorted by ID.
	Nodes() []*nodelist.NodeInfo
	// Wait blocks until as many nodes as spec requires have applied revision p or a later one. It
	// returns nodelist.ErrNotApplied if ctx ends first or too many nodes reject the revision.
	Wait(ctx context.Context, p store.Position, spec nodelist.WaitSpec) (nodelist.WaitResult, error)
	// Broadcast sends a command to all connected nodes; see pdk.Fleet.
	Broadcast(ctx context.Context, target, name string, arguments any) []pdk.NodeReply
	// Command sends a command to one node.
	Command(ctx context.Context, node, target, name string, arguments any) (json.RawMessage, error)
	// Revision and RevisionCounts report which nodes applied or rejected revisions.
	Revision(n uint64) nodelist.Revision
	RevisionCounts(revisions []uint64) []nodelist.Counts
	// Stats returns the config stream's metrics since startup.
	Stats() hub.Stats
}

// syncingFleet makes a request sync again after it has waited for data planes. They may have seen, or made, later
// writes through another control plane.
type syncingFleet struct{ Fleet }

func (f syncingFleet) Wait(ctx context.Context, p store.Position, spec nodelist.WaitSpec) (nodelist.WaitResult, error) {
	defer store.ExpireSync(ctx)
	return f.Fleet.Wait(ctx, p, spec)
}

func (f syncingFleet) Broadcast(ctx context.Context, target, name string, arguments any) []pdk.NodeReply {
	defer store.ExpireSync(ctx)
	return f.Fleet.Broadcast(ctx, target, name, arguments)
}

func (f syncingFleet) Command(ctx context.Context, node, target, name string, arguments any) (json.RawMessage, error) {
	defer store.ExpireSync(ctx)
	return f.Fleet.Command(ctx, node, target, name, arguments)
}
