package plan

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routefilter"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// Rules holds a route's backends, mirrors, filters and timeouts. It hangs off the route's Chain, because
// a Route has no space left in its cache line.
type Rules struct {
	// Backends is sorted by falling weight, and omits those of weight 0. If it is not empty, the route
	// serves nothing itself, and the other fields are unset.
	Backends []Backend
	// BackendID is set for a backend.
	BackendID string
	// FailsShare is set for a backend without a service.
	FailsShare bool
	// Filters holds those of the route, then those of the backend.
	Filters routefilter.List
	Mirrors []Mirror
	// RequestTimeout and TryTimeout are 0 for none.
	RequestTimeout, TryTimeout time.Duration
}

// Backend is a share of a route's traffic.
type Backend struct {
	Entity *entity.RouteBackend
	// Route is the route as if it had the backend's service.
	Route *Route
	// cumulativeWeight includes the weights of the earlier backends.
	cumulativeWeight uint64
}

// Mirror is a service that gets copies of a route's requests.
type Mirror struct {
	Entity *entity.RouteMirror
	// Service is nil if the service is disabled or held back.
	Service *Service
}

// PickBackend chooses one of the backends at random, by weight. There must be at least one.
func (r *Rules) PickBackend() *Route {
	n := rand.Uint64N(r.Backends[len(r.Backends)-1].cumulativeWeight)
	i, _ := slices.BinarySearchFunc(r.Backends, n+1, func(b Backend, n uint64) int { return cmp.Compare(b.cumulativeWeight, n) })
	return r.Backends[i].Route
}

// forService returns the route as it serves a service, or nil if it sends nothing there. r may be nil.
func (r *Route) forService(id string) *Route {
	if r == nil {
		return nil
	}
	if rules := r.Chain.Rules; rules != nil && len(rules.Backends) > 0 {
		for _, b := range rules.Backends {
			if entity.RefID(b.Entity.Service) == id {
				return b.Route
			}
		}
		return nil
	}
	if entity.RefID(r.Entity.Service) != id {
		return nil
	}
	return r
}

// compileRoute compiles a route. s is the route's own service, or nil.
func (n *buildState) compileRoute(p *Plan, traffic trafficKind, e *entity.Route, s *Service) *Route {
	backends := entitiesReferringTo[entity.RouteBackend](p, "route_backends", "route", e.ID)
	mirrors := entitiesReferringTo[entity.RouteMirror](p, "route_mirrors", "route", e.ID)
	if len(backends) == 0 && len(mirrors) == 0 && e.Filters == nil && e.RequestTimeout == 0 && e.TryTimeout == 0 {
		return n.routeToService(p, traffic, e, s, entity.RefID(e.Service))
	}
	r, why := n.compileRules(p, traffic, e, s, backends, mirrors)
	if why != nil {
		if !n.holds.has("routes/" + e.ID) {
			_ = n.recordBuildFailure(p.heldEntity("routes", e.ID, e.Name, config.Blocking), why)
		}
		r = n.routeToService(p, traffic, e, s, entity.RefID(e.Service))
		n.blockAll(traffic, r, "")
	}
	return r
}

// routeToService compiles a route with the plugins of one service. s is nil if serviceID is "" or the
// service is missing.
func (n *buildState) routeToService(p *Plan, traffic trafficKind, e *entity.Route, s *Service, serviceID string) *Route {
	r := newRoute(n.b.options.Flavor, e, s)
	r.ClientHost = clientHostOf(traffic, e, s)
	r.Workspace = p.workspaceOf("routes", e.ID)
	r.Chain = p.chainOf(r, serviceID)
	n.warnOfCycle(r)
	if traffic == requests && p.filters.Len() > 0 {
		r.Chain = p.withFilters(r.Chain, r.Workspace, e.ID, serviceID)
	}
	n.blockIfUnservable(p, traffic, r, serviceID)
	return r
}

// compileRules compiles a route that has Rules.
func (n *buildState) compileRules(
	p *Plan, traffic trafficKind, e *entity.Route, s *Service, backends []*entity.RouteBackend, mirrors []*entity.RouteMirror,
) (*Route, *failure) {
	rules := Rules{RequestTimeout: time.Duration(e.RequestTimeout) * time.Millisecond, TryTimeout: time.Duration(e.TryTimeout) * time.Millisecond}
	var err error
	if rules.Filters, err = rules.Filters.With(e.Filters); err != nil {
		return nil, &failure{field: "filters", message: err.Error()}
	}

	for _, m := range mirrors {
		s, _ := p.services.Get(entity.RefID(m.Service))
		if s != nil && (s.blocked || !s.Entity.Enabled) {
			s = nil
		}
		rules.Mirrors = append(rules.Mirrors, Mirror{m, s})
	}

	switch {
	case len(backends) == 0:
		return n.routeToService(p, traffic, e, s, entity.RefID(e.Service)).withRules(rules), nil
	case e.Service != nil:
		return nil, &failure{field: "service", message: "a route cannot have both a service and backends"}
	}

	backends = slices.DeleteFunc(backends, func(b *entity.RouteBackend) bool { return b.Weight <= 0 })
	if len(backends) == 0 {
		backends = append(backends, &entity.RouteBackend{Weight: 1}) // all requests fail
	}
	slices.SortFunc(backends, func(a, b *entity.RouteBackend) int {
		return cmp.Or(cmp.Compare(b.Weight, a.Weight), strings.Compare(a.ID, b.ID))
	})

	split := make([]Backend, len(backends))
	total := uint64(0)
	for i, b := range backends {
		r, why := n.compileBackend(p, traffic, e, b, rules)
		if why != nil {
			return nil, why
		}
		total += uint64(b.Weight)
		split[i] = Backend{b, r, total}
	}

	r := newRoute(n.b.options.Flavor, e, nil)
	r.Workspace = p.workspaceOf("routes", e.ID)
	r.Chain = &Chain{Rules: &Rules{Backends: split}}
	return r, nil
}

// compileBackend compiles the route for one backend. rules are those of the route.
func (n *buildState) compileBackend(p *Plan, traffic trafficKind, e *entity.Route, b *entity.RouteBackend, rules Rules) (*Route, *failure) {
	var err error
	if rules.Filters, err = rules.Filters.With(b.Filters); err != nil {
		return nil, &failure{message: "filters of backend " + b.ID + ": " + err.Error()}
	}
	rules.BackendID = b.ID
	rules.FailsShare = b.Service == nil
	s := n.serviceOf(p, e, b.Service)
	r := n.routeToService(p, traffic, e, s, entity.RefID(b.Service)).withRules(rules)
	if s != nil && !s.Entity.Enabled {
		r.Chain = r.Chain.withStep(0, Step{Base: disabledService, name: disabledService.Plugin.Name})
	}
	return r, nil
}

// disabledService refuses the share of a backend whose service is disabled.
var disabledService = newRefusal("disabled-service", &entity.Plugin{}, "The service is disabled", "the service of the chosen backend is disabled")

// withRules gives r its own copy of its chain, with the rules, and returns r.
func (r *Route) withRules(rules Rules) *Route {
	chain := *r.Chain
	r.Chain = &chain
	chain.Rules = &rules
	return r
}

// routesOfService returns the routes that send traffic to a service, directly or through a backend. A
// route may be listed more than once.
func (p *Plan) routesOfService(id string) []*entity.Route {
	routes := entitiesReferringTo[entity.Route](p, "routes", "service", id)
	for _, b := range entitiesReferringTo[entity.RouteBackend](p, "route_backends", "service", id) {
		if r := getEntity[entity.Route](p, "routes", entity.RefID(b.Route)); r != nil {
			routes = append(routes, r)
		}
	}
	return routes
}

// addAffectedByRules adds to ids the routes whose backends or mirrors changed, and those that mirror to
// one of the changed services.
func (n *buildState) addAffectedByRules(p *Plan, services, ids map[string]struct{}) {
	for _, version := range []*Plan{n.from, p} {
		for _, c := range n.changes["route_backends"] {
			if b := getEntity[entity.RouteBackend](version, "route_backends", c.id); b != nil {
				ids[entity.RefID(b.Route)] = struct{}{}
			}
		}
		for _, c := range n.changes["route_mirrors"] {
			if m := getEntity[entity.RouteMirror](version, "route_mirrors", c.id); m != nil {
				ids[entity.RefID(m.Route)] = struct{}{}
			}
		}
	}
	for service := range services {
		for _, m := range entitiesReferringTo[entity.RouteMirror](p, "route_mirrors", "service", service) {
			ids[entity.RefID(m.Route)] = struct{}{}
		}
	}
}
