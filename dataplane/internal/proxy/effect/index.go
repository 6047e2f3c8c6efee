package effect

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routefilter"
	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// streamPath is the path under which the samples of streams are indexed. A request's path starts with a slash, so they cannot collide.
const streamPath = "stream"

// routeIndex finds routes by their samples. It is the inverse of a router, which finds routes by a request.
// Only previews build and update it, so a node that makes none pays nothing.
type routeIndex struct {
	// routes is what the index holds once toRemove and toAdd are empty.
	routes          plan.RouteSet
	toRemove, toAdd []*entity.Route

	// ambiguous has the samples that nginx would decode differently, each in both forms. plain has the other samples.
	plain, ambiguous sampleIndex
	hosts            hostIndex
}

// edit is sortedSet.add or sortedSet.remove.
type edit func(*sortedSet, key)

// update makes the index hold the routes of a draft. If ctx ends first, the next call continues the work.
func (x *routeIndex) update(ctx context.Context, d *plan.Draft) error {
	next := d.RouteSet()
	if !next.SameListeners(x.routes) { // samples depend on them
		*x = routeIndex{}
	}
	if err := x.finishEdits(ctx, d); err != nil {
		return err
	}

	x.toRemove = x.routes.NotIn(next)
	x.toAdd = next.NotIn(x.routes)
	x.routes = next
	return x.finishEdits(ctx, d)
}

func (x *routeIndex) finishEdits(ctx context.Context, d *plan.Draft) error {
	x.toRemove = x.editRoutes(ctx, d, x.toRemove, (*sortedSet).remove)
	x.toAdd = x.editRoutes(ctx, d, x.toAdd, (*sortedSet).add)
	return ctx.Err()
}

// editRoutes applies an edit for each route. It returns the routes that remain when ctx ends.
func (x *routeIndex) editRoutes(ctx context.Context, d *plan.Draft, routes []*entity.Route, apply edit) []*entity.Route {
	for i, r := range routes {
		if ctx.Err() != nil {
			return routes[i:]
		}

		samples := slices.CompactFunc(samplesOf(d, r, nil), func(a, b explain.Request) bool { return a.Host == b.Host && a.Path == b.Path })
		for _, q := range samples {
			x.editSample(&q, r.ID, apply)
		}
		for _, host := range r.Hosts {
			x.hosts.edit(r.WorkspaceID, host, r.ID, apply)
		}
	}
	return nil
}

func (x *routeIndex) editSample(q *explain.Request, id string, apply edit) {
	if q.IsStream() {
		x.plain.edit(anyHost, streamPath, id, apply)
		return
	}

	host := routedHost(q.HostHeader())
	rawPath, _, _ := strings.Cut(q.Path, "?")
	samples := &x.plain
	if decodedPath, isAmbiguous := routefilter.DecodePath(rawPath); isAmbiguous {
		samples = &x.ambiguous
		samples.edit(host, decodedPath, id, apply)
	}
	samples.edit(host, urlpath.Normalize(rawPath), id, apply)
}

// routedHost returns a Host header as the router gets it.
func routedHost(header string) string {
	host, _ := expression.NormalizeHost(new(pdk.Arena), header)
	return strings.Clone(host)
}

// sampleIndex holds the host, path and route id of samples. anyHost also stands for the hosts that are tried in its place.
type sampleIndex struct{ byHost, byPath sortedSet }

func (x *sampleIndex) edit(host, path, id string, apply edit) {
	apply(&x.byHost, key{host, path, id})
	apply(&x.byPath, key{path, host, id})
}

// under yields the path and route id of the samples that have a host and the prefix of a reach.
func (x *sampleIndex) under(reach router.Reach) iter.Seq2[string, string] {
	if host, ok := reach.OnlyHost(); ok {
		return x.atHosts(reach.Prefix, host, anyHost)
	}

	return func(yield func(path, id string) bool) {
		for k := range x.byPath.startingWith(reach.Prefix) {
			isCovered := k[1] == anyHost || reach.CoversHost(k[1])
			if isCovered && !yield(k[0], k[2]) {
				return
			}
		}
	}
}

func (x *sampleIndex) atHosts(prefix string, hosts ...string) iter.Seq2[string, string] {
	return func(yield func(path, id string) bool) {
		for _, host := range hosts {
			for k := range x.byHost.startingWith(host, prefix) {
				if !yield(k[1], k[2]) {
					return
				}
			}
		}
	}
}

// collect adds to ids the routes that have a sample within one of the reaches, until ctx ends.
func (x *sampleIndex) collect(ctx context.Context, reaches []router.Reach, ids map[string]bool) {
	for _, reach := range reaches {
		for path, id := range x.under(reach) {
			if !ids[id] && ctx.Err() == nil && reach.CoversPath(path) {
				ids[id] = true
			}
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// hostIndex finds the routes that are the first, by id, to name a host in their workspace.
type hostIndex struct {
	all   sortedSet // workspace, host, route id
	first sortedSet // workspace, route id, host
}

func (x *hostIndex) edit(workspace, host, id string, apply edit) {
	x.editFirst(workspace, host, (*sortedSet).remove)
	apply(&x.all, key{workspace, host, id})
	x.editFirst(workspace, host, (*sortedSet).add)
}

func (x *hostIndex) editFirst(workspace, host string, apply edit) {
	for k := range x.all.startingWith(workspace, host, "") {
		apply(&x.first, key{workspace, k[2], host})
		return
	}
}

// firstRoutes returns the ids of the routes that name the first maxRouteHosts hosts of a workspace.
func (x *hostIndex) firstRoutes(workspace string) (ids []string) {
	for k := range x.first.startingWith(workspace, "") {
		ids = append(ids, k[1])
		if len(ids) == maxRouteHosts {
			break
		}
	}
	return ids
}
