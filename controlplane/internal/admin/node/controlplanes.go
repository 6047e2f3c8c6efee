package node

import (
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// listControlPlanes lists the control planes that share the store. It works during a database outage,
// when the others show as down.
func (a *API) listControlPlanes(*rest.Call) (rest.Response, error) {
	rows := []any{}
	for _, m := range a.o.ControlPlanes() {
		rows = append(rows, renderControlPlane(&m))
	}
	return rest.OK(schema.Object{"data": rows, "next": nil})
}

func memberState(m *cluster.Member) string {
	if m.Up() {
		return "up"
	}
	return "down"
}

func renderControlPlane(m *cluster.Member) schema.Object {
	row := schema.Object{
		"id": m.NodeID, "instance_id": m.ID, "hostname": m.Hostname, "sluice_version": m.Version, "cluster_address": m.Address,
		"state": memberState(m), "self": m.Self, "leader": m.Leader, "revision": m.Revision, "root": m.Root, "data_planes": m.DataPlanes,
		"started_at": m.StartedAt.Unix(), "last_seen": time.Now().Add(-m.Age).Unix(),
	}
	if m.Up() && len(m.Dependencies) > 0 {
		row["dependencies"] = m.Dependencies
	}
	return row
}
