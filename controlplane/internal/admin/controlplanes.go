package admin

import (
	"fmt"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/cluster"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// controlPlanes lists the control planes that share the store. It works during a database outage,
// when the others show as down.
func (a *API) controlPlanes(*call) (answer, error) {
	rows := []any{}
	for _, m := range a.o.ControlPlanes() {
		rows = append(rows, schema.Object{
			"id": m.NodeID, "instance_id": m.ID, "hostname": m.Hostname, "sluice_version": m.Version, "cluster_address": m.Address,
			"state": memberState(&m), "self": m.Self, "leader": m.Leader, "revision": m.Revision, "root": m.Root, "data_planes": m.DataPlanes,
			"started_at": m.StartedAt.Unix(), "last_seen": time.Now().Add(-m.Age).Unix(),
		})
	}
	return ok(schema.Object{"data": rows, "next": nil})
}

func memberState(m *cluster.Member) string {
	if m.Up() {
		return "up"
	}
	return "down"
}

// appendControlPlanes appends the membership metrics.
func appendControlPlanes(b []byte, members []cluster.Member) []byte {
	states, leader, nodes := map[string]int{}, 0, 0
	for _, m := range members {
		states[memberState(&m)]++
		if m.Self {
			if nodes = m.DataPlanes; m.Leader {
				leader = 1
			}
		}
	}
	b = pdk.AppendMetric(b, "sluice_control_planes", "gauge", "Control planes that share the store, by state, as this one sees them.")
	for _, state := range []string{"down", "up"} {
		b = fmt.Appendf(b, "sluice_control_planes{state=%q} %d\n", state, states[state])
	}
	b = pdk.AppendMetric(b, "sluice_controlplane_leader", "gauge", "Whether this control plane runs the ACME and expiry jobs.")
	b = fmt.Appendf(b, "sluice_controlplane_leader %d\n", leader)
	b = pdk.AppendMetric(b, "sluice_controlplane_data_planes", "gauge", "Data planes that are connected to this control plane.")
	return fmt.Appendf(b, "sluice_controlplane_data_planes %d\n", nodes)
}
