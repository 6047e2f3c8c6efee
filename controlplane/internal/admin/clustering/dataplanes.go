package clustering

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// addClusterRoutes registers the data plane endpoints.
func (a *api) addClusterRoutes() {
	a.router.Get("/clustering/data-planes", a.listDataPlanes)
	a.router.Get("/clustering/status", a.clusterStatus)
	if a.o.Traffic != nil {
		a.router.Get(rest.PathTraffic, a.handleTraffic)
	}
	a.router.Get(rest.PathUnhealthyTargets, a.listUnhealthyTargets)
	a.router.Get("/upstreams/{upstreams}/health", a.upstreamHealth)
	for _, state := range []string{"healthy", "unhealthy"} {
		mark := map[string]rest.Handler{http.MethodPut: a.markHealth(state == "healthy")}
		a.router.Add("/upstreams/{upstreams}/targets/{targets}/"+state, mark)
		a.router.Add("/upstreams/{upstreams}/targets/{targets}/{address}/"+state, mark)
	}
}

// nodeFilters are the fields by which the list of data planes filters.
var nodeFilters = []string{"id", "hostname", "ip", "version", "sluice_version", "sync_status", "config_hash", "connected", "draining", "state"}

func (a *api) listDataPlanes(c *rest.Call) (rest.Response, error) {
	query := c.Request.URL.Query()
	size, offset, err := rest.ParsePaging(query)
	if err != nil {
		return rest.Response{}, err
	}

	accepts, err := c.RowFilter(nodeFilters)
	if err != nil {
		return rest.Response{}, err
	}

	rows := a.o.Fleet.Nodes()
	if slices.ContainsFunc(nodeFilters, query.Has) { // other lists render only their page
		rows = slices.DeleteFunc(slices.Clone(rows), func(n *nodelist.NodeInfo) bool { return !accepts(a.renderNode(n)) })
	}
	start := 0
	if offset != "" {
		start, err = strconv.Atoi(offset)
		if err != nil || start < 0 {
			return rest.Response{}, rest.InvalidOffset(offset)
		}
	}

	rows = rows[min(start, len(rows)):]
	p := catalog.Page{}
	if len(rows) > size {
		rows = rows[:size]
		p.Next = strconv.Itoa(start + size)
	}

	for _, n := range rows {
		p.Entities = append(p.Entities, a.renderNode(n))
	}
	return rest.OK(rest.PageBody(c, p, query, true))
}

// clusterStatus serves the deprecated list of data planes, keyed by id.
func (a *api) clusterStatus(*rest.Call) (rest.Response, error) {
	out := schema.Object{}
	for _, n := range a.o.Fleet.Nodes() {
		out[n.ID] = schema.Object{"config_hash": n.ConfigHash(), "hostname": n.Hostname, "ip": n.IP, "last_seen": n.LastSeen.Unix()}
	}
	return rest.Response{Status: http.StatusOK, Body: out, Header: [][2]string{{"Deprecation", "true"}}}, nil
}
