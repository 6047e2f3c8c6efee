package plan

import (
	"iter"

	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// RouteIDs yields the ids of the routes of all workspaces, including those that are not served.
func (d *Draft) RouteIDs() iter.Seq[string] {
	return func(yield func(string) bool) {
		d.tables["routes"].byID.All(func(id string, _ any) bool { return yield(id) })
	}
}

// Route returns a route of any workspace, or nil.
func (d *Draft) Route(id string) *entity.Route { return getEntity[entity.Route](d.Plan, "routes", id) }

// WhyUnserved returns why no router has a route, or "" if one does.
func (d *Draft) WhyUnserved(r *entity.Route) string {
	if d.routing[trafficKindOf(r)].route(r.ID) != nil {
		return ""
	}
	if d.holds.has("routes/" + r.ID) {
		return "the data plane holds it back"
	}
	return "its service is disabled"
}

// Served returns the version of a route that the routers have, or nil.
func (d *Draft) Served(id string) *entity.Route { return d.served(id) }

// Reaches returns the hosts and paths at which a result of Served may match.
func (d *Draft) Reaches(served *entity.Route) []router.Reach {
	routing := &d.routing[trafficKindOf(served)]
	for _, name := range served.Listeners {
		if t, ok := routing.byListener.Get(name); ok {
			return t.router.Reaches(served.ID) // the same on each listener
		}
	}
	return routing.router.Reaches(served.ID)
}

// RouteSet holds the routes and listeners of a draft, and keeps nothing else of it alive. The zero value is empty.
type RouteSet struct {
	routes    cow.Index
	listeners *table
}

// RouteSet returns the draft's routes and listeners, without copying them.
func (d *Draft) RouteSet() RouteSet {
	return RouteSet{routes: d.tables["routes"].byID.indexed, listeners: d.tables["listeners"]}
}

// SameListeners reports whether no listener was written between two sets.
func (s RouteSet) SameListeners(other RouteSet) bool { return s.listeners == other.listeners }

// NotIn returns the versions of routes that other lacks. Its cost follows the number of changes between the sets.
func (s RouteSet) NotIn(other RouteSet) (routes []*entity.Route) {
	s.routes.NotIn(other.routes, func(v any) { routes = append(routes, v.(*entity.Route)) })
	return routes
}
