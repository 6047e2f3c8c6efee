// Package metrics renders the control plane's metrics in the Prometheus text format, under Kong's
// names where they exist. Request metrics come from the data planes.
package metrics

import (
	"fmt"
	"os"
	"runtime"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/procmetrics"
	"github.com/sluice-gateway/sluice/shared/version"
)

// ContentType is the media type of Snapshot.Text.
const ContentType = "text/plain; version=0.0.4; charset=utf-8"

// Snapshot is the state of a control plane at one scrape.
type Snapshot struct {
	NodeID string
	// Server is the member "server" of /status: the counts of connections and requests.
	Server                        map[string]int64
	StoreReachable, StoreWritable bool
	EvictedLeases                 int64
	// Revision is nil when the store cannot be read.
	Revision   *uint64
	Stream     hub.Stats
	DataPlanes []*nodelist.NodeInfo
	// ControlPlanes is the number of control planes in each state.
	// Self is this control plane.
	ControlPlanes map[string]int
	Self          cluster.Member
}

// Text renders all metrics.
func (s *Snapshot) Text() string {
	b := appendEntityErrors(appendStream(s.appendProcess(nil), s.Stream), s.Stream.EntityErrors)
	if s.ControlPlanes != nil {
		b = s.appendControlPlanes(b)
	}
	b = appendDependencies(b, s.DataPlanes)
	return string(procmetrics.Append(appendDataPlanes(b, s.DataPlanes)))
}

func (s *Snapshot) appendProcess(b []byte) []byte {
	id := string(pdk.AppendLabel(nil, "node_id", s.NodeID))
	line := func(name, labels string, value int64) {
		b = append(b, name...)
		if labels != "" {
			b = append(append(append(b, '{'), labels...), '}')
		}
		b = append(strconv.AppendInt(append(b, ' '), value, 10), '\n')
	}

	b = pdk.AppendMetric(b, "kong_nginx_connections_total", "gauge", "Client connections by state; accepted, handled and total are cumulative.")
	requests := s.Server["total_requests"]
	line("kong_nginx_connections_total", id+`,subsystem="http",state="total"`, requests)
	for _, state := range []string{"accepted", "handled", "active", "reading", "writing", "waiting"} {
		line("kong_nginx_connections_total", id+`,subsystem="http",state="`+state+`"`, s.Server["connections_"+state])
	}
	b = pdk.AppendMetric(b, "kong_nginx_requests_total", "gauge", "Total requests.")
	line("kong_nginx_requests_total", id+`,subsystem="http"`, requests)

	b = pdk.AppendMetric(b, "kong_node_info", "gauge", "Node id and compatible Kong version.")
	line("kong_node_info", id+`,version="`+version.Kong+`"`, 1)

	b = pdk.AppendMetric(b, "kong_datastore_reachable", "gauge", "Whether the store can be read.")
	reachable := int64(0)
	if s.StoreReachable {
		reachable = 1
	}
	line("kong_datastore_reachable", "", reachable)

	b = pdk.AppendMetric(b, "sluice_store_writable", "gauge", "Whether the last write reached the disk; /status reports the error.")
	writable := int64(0)
	if s.StoreWritable {
		writable = 1
	}
	line("sluice_store_writable", "", writable)

	const name = "sluice_controlplane_rate_limiting_evictions_total"
	b = pdk.AppendMetric(b, name, "counter", "Cluster rate limit counters dropped early because rate_limiting_max_keys was reached.")
	line(name, "", s.EvictedLeases)

	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	b = pdk.AppendMetric(b, "kong_memory_workers_lua_vms_bytes", "gauge", "Heap bytes of the process, reported in place of Kong's workers.")
	line("kong_memory_workers_lua_vms_bytes", id+`,pid="`+strconv.Itoa(os.Getpid())+`",kong_subsystem="http"`, int64(m.HeapAlloc))

	if s.Revision != nil {
		b = pdk.AppendMetric(b, "sluice_controlplane_revision", "gauge", "Revision of the configuration.")
		line("sluice_controlplane_revision", "", int64(*s.Revision))
	}
	return b
}

func (s *Snapshot) appendControlPlanes(b []byte) []byte {
	leader := 0
	if s.Self.Leader {
		leader = 1
	}
	b = pdk.AppendMetric(b, "sluice_control_planes", "gauge", "Control planes that share the store, by state, as this one sees them.")
	for _, state := range []string{"down", "up"} {
		b = fmt.Appendf(b, "sluice_control_planes{state=%q} %d\n", state, s.ControlPlanes[state])
	}
	b = pdk.AppendMetric(b, "sluice_controlplane_leader", "gauge", "Whether this control plane runs the ACME and expiry jobs.")
	b = fmt.Appendf(b, "sluice_controlplane_leader %d\n", leader)
	b = pdk.AppendMetric(b, "sluice_controlplane_data_planes", "gauge", "Data planes that are connected to this control plane.")
	return fmt.Appendf(b, "sluice_controlplane_data_planes %d\n", s.Self.DataPlanes)
}
