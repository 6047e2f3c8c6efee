package effect

import (
	"context"
	"iter"
	"maps"
	"reflect"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// indexTimeLimit bounds a preview's work on the index. Past it, the preview tries every route.
const indexTimeLimit = timeLimit / 3

// selection is what a preview tries.
type selection struct {
	// ids has the affected routes, and then others that may lose a sample.
	ids []string
	// hosts are hosts that routes name. They are tried for the routes that accept every host.
	hosts []string
}

// selectRoutes gives the same report as selectAll, but leaves out the routes that cannot lose a sample.
func (c *comparison) selectRoutes(ctx context.Context, index *routeIndex) selection {
	if !c.after.Reroutes || !c.after.RouteSet().SameListeners(c.before.RouteSet()) {
		return c.selectAll()
	}

	ctx, cancel := context.WithTimeout(ctx, indexTimeLimit)
	defer cancel()
	if err := index.update(ctx, c.after); err != nil {
		return c.selectAll()
	}

	var withHosts []string
	for workspace := range c.visible {
		withHosts = append(withHosts, index.hosts.firstRoutes(workspace)...)
	}
	hosts := c.hostsOf(c.affectedAnd(slices.Values(withHosts)))

	losers := c.possibleLosers(ctx, index)
	if ctx.Err() != nil {
		return c.selectAll()
	}
	return selection{ids: c.affectedAnd(maps.Keys(losers)), hosts: hosts}
}

// selectAll selects the affected routes, and all others if the change may reroute requests.
func (c *comparison) selectAll() selection {
	ids := slices.Sorted(maps.Keys(c.after.Affected))
	if c.after.Reroutes {
		ids = c.affectedAnd(c.after.RouteIDs())
	}
	return selection{ids: ids, hosts: c.hostsOf(ids)}
}

// affectedAnd returns the sorted ids of the affected routes, followed by the sorted others.
func (c *comparison) affectedAnd(others iter.Seq[string]) []string {
	ids := slices.Sorted(maps.Keys(c.after.Affected))
	for _, id := range slices.Sorted(others) {
		if !c.after.Affected[id] {
			ids = append(ids, id)
		}
	}
	return ids
}

// hostsOf returns the first hosts of routes, up to maxRouteHosts.
func (c *comparison) hostsOf(ids []string) (hosts []string) {
	for _, id := range ids {
		route := c.after.Route(id)
		if route == nil || !c.visible[route.WorkspaceID] {
			continue
		}
		for _, host := range route.Hosts {
			if len(hosts) < maxRouteHosts && !slices.Contains(hosts, host) {
				hosts = append(hosts, host)
			}
		}
	}
	return hosts
}

// possibleLosers returns the ids of the routes that may lose a sample. Only a route that matches or ranks
// differently can take a plain sample. An ambiguous one is routed again if its first route decodes it, so it
// depends on every affected route that matches it, or did.
func (c *comparison) possibleLosers(ctx context.Context, index *routeIndex) map[string]bool {
	ids := maps.Clone(c.after.Affected)
	for id := range c.after.Affected {
		before := c.before.Served(id)
		after := c.after.Served(id)
		reaches := reachesOf(c.after, after)
		if !routesAlike(before, after) {
			index.plain.collect(ctx, reaches, ids)
		}

		reaches = append(reaches, reachesOf(c.before, before)...)
		index.ambiguous.collect(ctx, reaches, ids)
		if ctx.Err() != nil {
			break
		}
	}
	return ids
}

// reachesOf returns the reaches of a served route, which may be nil.
func reachesOf(d *plan.Draft, served *entity.Route) []router.Reach {
	switch {
	case served == nil:
		return nil
	case expression.SetOf(served.Protocols) == expression.Stream:
		return []router.Reach{{Prefix: streamPath}}
	}
	return d.Reaches(served)
}

// routesAlike reports whether two versions of a route, which may be nil, differ only in what routers ignore.
func routesAlike(a, b *entity.Route) bool {
	if a == nil || b == nil {
		return a == b
	}
	return reflect.DeepEqual(routedFields(*a), routedFields(*b))
}

// routedFields clears the fields that are known not to decide which route wins.
func routedFields(r entity.Route) entity.Route {
	r.Name = ""
	r.Tags = nil
	r.UpdatedAt = 0
	r.Service = nil
	r.Filters = nil
	r.StripPath = false
	r.PreserveHost = false
	r.RequestBuffering = false
	r.ResponseBuffering = false
	r.RequestTimeout = 0
	r.TryTimeout = 0
	return r
}
