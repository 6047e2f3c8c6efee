package status

import (
	"net/http"
	"os"
	"runtime"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/percpu"
	"github.com/sluice-gateway/sluice/shared/version"
)

// metricsContentType is the content type of the Prometheus text format.
const metricsContentType = "text/plain; version=0.0.4; charset=utf-8"

func (h *Handler) serveMetrics(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", metricsContentType)
	w.Header().Set("Vary", "Accept-Encoding")
	if acceptsGzip(r) {
		writeGzip(w, h.processMetrics())
		return
	}
	_, _ = w.Write(h.processMetrics())
}

// processMetrics renders the metrics of every plane in this process.
func (h *Handler) processMetrics() []byte {
	if h.o.MergeMetrics == nil {
		return h.Metrics()
	}
	return h.o.MergeMetrics(h.Metrics())
}

// Metrics renders the node's metrics, under Kong's names where they exist, followed by the plugins'
// metrics.
func (h *Handler) Metrics() []byte {
	last := h.metricsSize.Load()
	b := h.appendNodeMetrics(make([]byte, 0, last+last/16)) // growing would copy megabytes without a pause
	if h.o.Targets != nil {
		b = appendTargets(b, h.o.Targets())
	}
	if h.o.Metrics != nil {
		b = h.o.Metrics(b)
	}

	size := int64(len(b))
	h.metricsSize.Store(size)
	h.metricsPeak.Store(max(h.metricsPeak.Load(), size))
	return b
}

// heapPerScrapedByte counts the rendering, its copy for the response, and as much again until the next collection.
const heapPerScrapedByte = 4

// TakePeak estimates the heap that scrapes have needed since the last call, for memory.Reclaim. It falls when
// they shrink, and not between two of them.
func (h *Handler) TakePeak() int64 {
	return heapPerScrapedByte * h.metricsPeak.Swap(h.metricsSize.Load())
}

// appendNodeMetrics appends the node's own metrics.
func (h *Handler) appendNodeMetrics(b []byte) []byte {
	f := h.o.State()
	node := string(pdk.AppendLabel(nil, "node_id", h.o.NodeID))
	describe := func(name, kind, help string) { b = pdk.AppendMetric(b, name, kind, help) }
	sample := func(name, labels string, value int64) {
		b = append(b, name...)
		if labels != "" {
			b = append(append(append(b, '{'), labels...), '}')
		}
		b = append(strconv.AppendInt(append(b, ' '), value, 10), '\n')
	}

	describe("kong_nginx_connections_total", "gauge", "Client connections by state; accepted, handled and total are cumulative.")
	connections := func(subsystem string, c *Connections, total int64) {
		for _, s := range []struct {
			state string
			n     int64
		}{
			{"accepted", c.Accepted},
			{"handled", c.Accepted},
			{"total", total},
			{"active", c.Active},
			{"reading", c.Reading},
			{"writing", c.Writing},
			{"waiting", c.Waiting},
		} {
			sample("kong_nginx_connections_total", node+`,subsystem="`+subsystem+`",state="`+s.state+`"`, s.n)
		}
	}
	connections("http", &f.Connections, f.Requests)
	if f.Streams != nil {
		connections("stream", f.Streams, f.Streams.Accepted)
	}

	describe("kong_nginx_requests_total", "gauge", "Total requests and streams.")
	sample("kong_nginx_requests_total", node+`,subsystem="http"`, f.Requests)
	if f.Streams != nil {
		sample("kong_nginx_requests_total", node+`,subsystem="stream"`, f.Streams.Accepted)
	}

	describe("kong_node_info", "gauge", "Node id and compatible Kong version.")
	sample("kong_node_info", node+`,version="`+version.Kong+`"`, 1)
	if h.o.MergeMetrics == nil || f.CacheError != "" { // otherwise the control plane in this process reports its store
		describe("kong_datastore_reachable", "gauge", "Whether the node can save its configuration to disk.")
		sample("kong_datastore_reachable", "", boolToInt(f.CacheError == ""))
	}

	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	describe("kong_memory_workers_lua_vms_bytes", "gauge", "Heap bytes of the process, reported in place of Kong's workers.")
	sample("kong_memory_workers_lua_vms_bytes", node+`,pid="`+strconv.Itoa(os.Getpid())+`",kong_subsystem="http"`, int64(m.HeapAlloc))

	describe("kong_control_plane_connected", "gauge", "Whether the node is connected to the control plane.")
	sample("kong_control_plane_connected", "", boolToInt(f.Connected))
	if !f.CertificateExpires.IsZero() {
		describe("kong_data_plane_cluster_cert_expiry_timestamp", "gauge", "Unix time at which the node's cluster certificate expires.")
		sample("kong_data_plane_cluster_cert_expiry_timestamp", "", f.CertificateExpires.Unix())
	}

	for _, g := range []struct {
		name, kind, help string
		value            int64
	}{
		{"sluice_dataplane_revision", "gauge", "Revision of the active configuration.", int64(f.Position.Revision)},
		{"sluice_dataplane_head_revision", "gauge", "Last known revision of the control plane.", int64(f.Head.Revision)},
		{"sluice_dataplane_requests_active", "gauge", "Requests in flight.", f.Active},
		{"sluice_dataplane_plugin_panics_total", "counter", "Plugin phases that panicked.", f.Panics},
		{"sluice_dataplane_routes", "gauge", "Routes in the router.", int64(f.Routes)},
		{"sluice_dataplane_integrity_found_total", "counter", "Entities found corrupted in memory.", int64(f.Integrity.Found)},
		{"sluice_dataplane_integrity_repaired_total", "counter", "Corrupted entities that were repaired.", int64(f.Integrity.Repaired)},
		{"sluice_dataplane_entities", "gauge", "Entities in the configuration.", int64(f.Entities)},
		{"sluice_dataplane_held_back_entities", "gauge", "Entities whose current version this node cannot build.", int64(f.HeldBack.Total)},
	} {
		describe(g.name, g.kind, g.help)
		sample(g.name, "", g.value)
	}
	return b
}

func boolToInt(v bool) int64 {
	if v {
		return 1
	}
	return 0
}

// healthStates are the values of the state label of kong_upstream_target_health.
var healthStates = [...]string{"healthchecks_off", "healthy", "unhealthy", "dns_error"}

// appendTargets appends one sample per target and state: 1 for the current state, 0 for the others.
func appendTargets(b []byte, targets []Target) []byte {
	const name = "kong_upstream_target_health"
	for i := range percpu.Paced(len(targets)) {
		t := &targets[i]
		if i == 0 {
			b = pdk.AppendMetric(b, name, "gauge", "Target health: 1 for the current state, 0 for the others.")
		}
		for _, state := range healthStates {
			b = append(b, name+"{"...)
			b = pdk.AppendLabel(b, "upstream", t.Upstream)
			b = pdk.AppendLabel(b, "target", t.Target)
			b = pdk.AppendLabel(b, "address", t.Address)
			b = pdk.AppendLabel(b, "state", state)
			b = append(b, `,subsystem="http"} `...)
			b = append(strconv.AppendInt(b, boolToInt(strings.EqualFold(t.Health, state)), 10), '\n')
		}
	}
	return b
}
