package impact

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
)

// overflows holds the requests that were not counted by route, to find those that a change may touch.
type overflows struct {
	scope    *scope
	requests map[nodeSeries]uint64
	// counted holds the routes that each node counts separately. Its keys have only node and Route set.
	counted map[nodeSeries]bool
}

type nodeSeries struct {
	node string
	traffic.Key
}

func newOverflows(s *scope) *overflows {
	return &overflows{scope: s, requests: map[nodeSeries]uint64{}, counted: map[nodeSeries]bool{}}
}

func (o *overflows) add(node string, k traffic.Key, requests uint64) {
	if k.Route == traffic.Overflow {
		o.requests[nodeSeries{node, k}] += requests
	} else {
		o.counted[nodeSeries{node, traffic.Key{Route: k.Route}}] = true
	}
}

// setUncounted sets Uncounted in a report and its entries.
func (o *overflows) setUncounted(r *Report) {
	if len(o.requests) == 0 {
		return
	}

	s := o.scope
	touchedWorkspaces := map[string]bool{}
	touchedRoutes := map[traffic.Key][]string{} // by workspace and service
	for target := range s.touched {
		touchedWorkspaces[target.workspace] = true
		if target.kind != kindRoutes {
			continue
		}
		if stored := s.read(kindRoutes, target.name); stored != nil {
			k := traffic.Key{Workspace: target.workspace, Service: s.decode(stored).Service.ID}
			touchedRoutes[k] = append(touchedRoutes[k], target.name)
		}
	}

	uncertain := map[traffic.Key]uint64{}
	for series, n := range o.requests {
		if !touchedWorkspaces[series.Workspace] {
			continue
		}
		ofService := touchedRoutes[traffic.Key{Workspace: series.Workspace, Service: series.Service}]
		ofBackends := touchedRoutes[traffic.Key{Workspace: series.Workspace}]
		if series.Service == "" || o.lacksAny(series.node, ofService) || o.lacksAny(series.node, ofBackends) {
			uncertain[series.Key] += n
		}
	}

	for k, n := range uncertain {
		if !s.covers(k) { // otherwise Requests has them
			r.Uncounted += n
		}
	}
	for _, e := range r.Routes {
		e.Uncounted = o.ofRoute(e)
	}
	for _, e := range r.Services {
		e.Uncounted = uncertain[traffic.Key{Workspace: e.workspace, Route: traffic.Overflow}]
	}
}

// lacksAny reports whether a node has no separate count for at least one of the routes.
func (o *overflows) lacksAny(node string, routes []string) bool {
	return slices.ContainsFunc(routes, func(id string) bool { return !o.counted[nodeSeries{node, traffic.Key{Route: id}}] })
}

func (o *overflows) ofRoute(route *Entry) (total uint64) {
	service := o.scope.decode(o.scope.read(kindRoutes, route.ID)).Service.ID
	for series, n := range o.requests {
		if series.Workspace == route.workspace && series.MayInclude(service) && o.lacksAny(series.node, []string{route.ID}) {
			total += n
		}
	}
	return total
}
