package node

import (
	"fmt"
	"math"
	"net/http"
	"os"
	"runtime"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/metrics"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// StatusRouter returns the endpoints of the status listener: /status, /metrics and /status/ready.
func (a *API) StatusRouter() *rest.Router {
	t := &rest.Router{}
	t.Get("/status", a.handleStatus)
	t.Get("/metrics", a.handleMetrics)
	t.Get("/status/ready", a.handleReadiness)
	return t
}

// handleReadiness serves GET /status/ready. With allow_unconfigured, which the health command sends, it returns 200
// while a lost store waits for its operator, because container runtimes restart a process that fails that command.
func (a *API) handleReadiness(c *rest.Call) (rest.Response, error) {
	reason := a.o.Fitness()
	if reason == nil {
		return rest.MessageResponse(http.StatusOK, "ready"), nil
	}
	if c.Request.URL.Query().Has("allow_unconfigured") && a.storeHealth() == nil {
		return rest.MessageResponse(http.StatusOK, "running, but not ready: "+reason.Error()), nil
	}
	return rest.MessageResponse(http.StatusServiceUnavailable, reason.Error()), nil
}

// handleStatus serves GET /status.
func (a *API) handleStatus(c *rest.Call) (rest.Response, error) {
	size, err := parseSizeFormat(c)
	if err != nil {
		return rest.Response{}, err
	}

	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	server := schema.Object{}
	for name, n := range a.serverCounts() {
		server[name] = n
	}
	body := schema.Object{
		"memory": schema.Object{
			"lua_shared_dicts": schema.Object{},
			"workers_lua_vms":  []any{schema.Object{"pid": os.Getpid(), "http_allocated_gc": size(m.HeapAlloc)}},
		},
		"server": server,
	}

	reachable := a.storeHealth() == nil
	if err := a.writeError(); err != nil {
		body["database"] = schema.Object{"reachable": reachable, "error": err.Error()}
	} else if !a.o.DBLess || !reachable {
		body["database"] = schema.Object{"reachable": reachable}
	}

	if a.o.Position != nil {
		if p, err := a.o.Position(); err == nil {
			body["sluice"] = schema.Object{
				"lineage": p.Lineage, "generation": p.Generation, "revision": p.Revision, "root": fmt.Sprint(p.Root),
				"data_planes": len(a.o.Fleet.Nodes()),
			}
			if a.o.DBLess {
				body["configuration_hash"] = configurationHash(p)
			}
		}
	}

	return rest.OK(body)
}

// serverCounts returns the connections and requests of the Admin API and of the proxy in this process.
func (a *API) serverCounts() map[string]int64 {
	open, busy := a.o.Conns.Current()
	accepted := a.o.Conns.Accepted.Load()
	counts := map[string]int64{
		"connections_accepted": accepted,
		"connections_handled":  accepted,
		"connections_active":   open,
		"connections_waiting":  open - busy,
		"connections_reading":  0,
		"connections_writing":  busy,
		"total_requests":       a.o.Conns.Requests.Load(),
	}

	if proxy := a.o.Proxy(); proxy != nil {
		for name, n := range proxy.Server() {
			counts[name] += n
		}
	}
	return counts
}

// configurationHash returns a 32-digit hash of the configuration, as Kong does. It is all zeros until
// there is a configuration.
func configurationHash(p store.Position) string {
	const length = 32
	if p.Revision == 0 {
		return strings.Repeat("0", length)
	}
	return p.Root.String()[:length]
}

func (a *API) storeHealth() error {
	if a.o.Health == nil {
		return nil
	}
	return a.o.Health()
}

func (a *API) writeError() error {
	if a.o.WriteError == nil {
		return nil
	}
	return a.o.WriteError()
}

// parseSizeFormat returns a formatter for the unit (b, k, m or g) and scale (decimal places) parameters of
// /status.
func parseSizeFormat(c *rest.Call) (func(bytes uint64) any, error) {
	query := c.Request.URL.Query()
	unit := "m"
	scale := 2
	if query.Has("unit") {
		unit = strings.ToLower(query.Get("unit"))
	}

	power := strings.Index("bkmg", unit) // "" means bytes
	if len(unit) > 1 || power < 0 {
		return nil, rest.NewError(http.StatusBadRequest, "invalid unit '"+query.Get("unit")+"' (expected 'k/K', 'm/M', or 'g/G')")
	}

	if n, err := strconv.Atoi(query.Get("scale")); err == nil {
		if n < 0 || n > 9 {
			return nil, rest.NewError(http.StatusBadRequest, "invalid scale '"+query.Get("scale")+"' (expected an integer from 0 to 9)")
		}
		scale = n
	}

	return func(bytes uint64) any {
		if power == 0 {
			return bytes
		}
		return fmt.Sprintf("%.*f %ciB", scale, float64(bytes)/math.Pow(1024, float64(power)), "bKMG"[power])
	}, nil
}

// handleMetrics serves /metrics.
func (a *API) handleMetrics(c *rest.Call) (rest.Response, error) {
	withEntities := c.CanReadDataPlanes()
	return rest.OK(rest.SharedBody{
		Group:  a.scrapes,
		Key:    strconv.FormatBool(withEntities),
		Render: func() rest.RawBody { return a.renderMetrics(withEntities) },
	})
}

// renderMetrics returns the body of /metrics. withEntities includes what names the entities of any workspace:
// the errors of the data planes, and the metrics of the proxy in this process.
func (a *API) renderMetrics(withEntities bool) rest.RawBody {
	text := a.ownMetrics(withEntities)
	if proxy := a.o.Proxy(); proxy != nil && withEntities {
		text = metrics.Merge(text, proxy.Metrics())
	}
	return rest.RawBody{ContentType: metrics.ContentType, Content: string(text)}
}

// MergeMetrics adds the control plane's metrics to those of the proxy in this process. A series that both have keeps
// the proxy's value.
func (a *API) MergeMetrics(proxy []byte) []byte { return metrics.Merge(proxy, a.ownMetrics(true)) }

// ownMetrics renders the metrics of the control plane alone.
func (a *API) ownMetrics(withEntities bool) []byte {
	s := metrics.Snapshot{
		NodeID:         a.o.NodeID,
		Server:         a.serverCounts(),
		StoreReachable: a.storeHealth() == nil,
		StoreWritable:  a.writeError() == nil,
		DataPlanes:     a.o.Fleet.Nodes(),
		Stream:         a.o.StreamStats(),
	}
	if !withEntities {
		s.Stream.EntityErrors = nil
	}
	if a.o.EvictedLeases != nil {
		s.EvictedLeases = a.o.EvictedLeases()
	}
	if a.o.Position != nil {
		if p, err := a.o.Position(); err == nil {
			s.Revision = &p.Revision
		}
	}

	if a.o.ControlPlanes != nil {
		s.ControlPlanes = map[string]int{}
		for _, m := range a.o.ControlPlanes() {
			s.ControlPlanes[memberState(&m)]++
			if m.Self {
				s.Self = m
			}
		}
	}

	text := []byte(s.Text())
	if a.o.AppendMetrics != nil {
		text = a.o.AppendMetrics(text)
	}
	return text
}
