package plan

import (
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// buildRoutes updates the routers and the chains of the affected routes.
func (n *buildState) buildRoutes(p *Plan, services map[string]struct{}) {
	affected := n.affectedRoutes(p, services)
	n.affected = affected
	if len(affected) == 0 {
		return
	}
	if n.holds.blocked.Len() > 0 {
		for _, c := range affected {
			n.holds.blocked.Delete(c.id)
		}
	}
	for traffic := range numTrafficKinds {
		if n.from.routing[traffic].count() > 0 || slices.ContainsFunc(affected, func(c change) bool { return isRoute(c, traffic) }) {
			n.buildRouting(p, traffic, affected)
		}
	}
	n.indexGuards(p, affected)
	n.indexVouchedHeaders(p, affected)
}

// isRoute reports whether c creates or updates a route for the given kind of traffic.
func isRoute(c change, traffic trafficKind) bool {
	e, _ := c.value.(*entity.Route)
	return e != nil && trafficKindOf(e) == traffic
}

// buildRouting updates the affected routes for one kind of traffic.
func (n *buildState) buildRouting(p *Plan, traffic trafficKind, affected []change) {
	edit := n.from.routing[traffic].edit(n.b.options.Flavor, len(affected))

	type serving struct {
		route   *entity.Route
		service *Service
	}
	kept := make([]serving, 0, len(affected))
	for _, c := range affected {
		var e *entity.Route
		if isRoute(c, traffic) {
			e = n.routeVersionToServe(c.value.(*entity.Route))
		}
		if e == nil {
			edit.replace(c.id, nil)
			continue
		}

		s := n.serviceOf(p, e, e.Service)
		if s != nil && !s.Entity.Enabled {
			edit.replace(c.id, nil)
			continue
		}
		edit.replace(c.id, e)
		kept = append(kept, serving{e, s})
	}

	if n.b.draft && edit.combinations() > maxDraftCombinations {
		n.draftTooLarge = true
		return
	}

	var errs []router.Error
	built := make([]*Route, len(kept))
	runParts(len(kept) >= minChangesForParallelBuild, func() {
		errs = edit.compile()
	}, func() {
		for i, k := range kept {
			built[i] = n.compileRoute(p, traffic, k.route, k.service)
		}
	})
	if len(errs) > 0 {
		for _, e := range errs {
			n.holdRoute(p, traffic, e)
		}
		n.buildRouting(p, traffic, affected) // retry without the failed routes
		return
	}

	p.routing[traffic] = edit.apply(traffic, built)
}

// holdRoute holds back a route that the router cannot compile. The previous version stays active only
// if it has the same workspace, service and listeners, so that the same plugins and clients apply.
func (n *buildState) holdRoute(p *Plan, traffic trafficKind, why router.Error) {
	e := getEntity[entity.Route](p, "routes", why.RouteID)
	h := n.recordBuildFailure(p.heldEntity("routes", e.ID, e.Name, config.Omitted), &failure{field: why.Field, message: why.Message})
	h.uncompiled = true
	n.holds.blocked.Delete(e.ID)

	old := n.old.routing[traffic].route(e.ID)
	if old == nil || old.Workspace != h.Workspace {
		return
	}
	if entity.RefID(old.Entity.Service) == entity.RefID(e.Service) && slices.Equal(old.Entity.Listeners, e.Listeners) {
		h.Outcome = config.Previous
		h.previousRoute = old.Entity
	}
}

// routeVersionToServe returns the version of a route to add to the router, or nil if there is none.
func (n *buildState) routeVersionToServe(e *entity.Route) *entity.Route {
	if n.holds.unbuilt.Len() == 0 {
		return e
	}
	key := "routes/" + e.ID
	if h, ok := n.holds.unbuilt.Get(key); ok && h.uncompiled {
		return h.previousRoute
	}
	n.holds.unbuilt.Delete(key) // serviceOf holds the route back again if its service is still missing
	return e
}

// serviceOf returns the service that a route or one of its backends refers to. It holds back the route if
// the service is missing.
func (n *buildState) serviceOf(p *Plan, e *entity.Route, service *entity.Ref) *Service {
	if service == nil {
		return nil
	}
	s, _ := p.services.Get(service.ID)
	if s == nil && !n.holds.has("routes/"+e.ID) && !n.holds.has("services/"+service.ID) {
		_ = n.recordBuildFailure(p.heldEntity("routes", e.ID, e.Name, config.Blocking), &failure{field: "service", message: "unknown service " + service.ID})
	}
	return s
}

// affectedRoutes returns the new versions of the routes that the update affects.
func (n *buildState) affectedRoutes(p *Plan, services map[string]struct{}) []change {
	if n.full {
		return n.changes["routes"] // a full update lists every route
	}

	ids := map[string]struct{}{}
	for _, c := range n.changes["routes"] {
		ids[c.id] = struct{}{}
	}
	for service := range services {
		for _, r := range p.routesOfService(service) {
			ids[r.ID] = struct{}{}
		}
	}
	n.addAffectedByRules(p, services, ids)

	if spaces := n.addAffectedByPlugins(p, ids); len(spaces) > 0 {
		p.tables["routes"].byID.All(func(id string, _ any) bool {
			if _, ok := spaces[p.workspaceOf("routes", id)]; ok {
				ids[id] = struct{}{}
			}
			return true
		})
	}

	affected := make([]change, 0, len(ids))
	for id := range ids {
		c := change{id: id}
		if e := getEntity[entity.Route](p, "routes", id); e != nil {
			c.value = e
		}
		affected = append(affected, c)
	}
	return affected
}

// addAffectedByPlugins adds to ids the routes whose chains are affected by plugin changes. It returns
// the workspaces in which all routes are affected.
func (n *buildState) addAffectedByPlugins(p *Plan, ids map[string]struct{}) (spaces map[string]struct{}) {
	spaces = map[string]struct{}{}
	reach := func(e *entity.Plugin, space string) {
		switch {
		case e.Route != nil:
			ids[e.Route.ID] = struct{}{}
		case e.Service != nil:
			for _, r := range p.routesOfService(e.Service.ID) {
				ids[r.ID] = struct{}{}
			}
		default:
			spaces[space] = struct{}{}
		}
	}

	for _, c := range n.changes["plugins"] {
		if e, _ := c.value.(*entity.Plugin); e != nil && !n.keepsChains(p, p, e) {
			reach(e, p.workspaceOf("plugins", c.id))
		}
		if old := getEntity[entity.Plugin](n.from, "plugins", c.id); old != nil && !n.keepsChains(p, n.from, old) {
			reach(old, n.from.workspaceOf("plugins", c.id))
		}
	}

	for _, m := range n.holds.missingChanged {
		reach(m.entity, m.space)
		if m.everywhere {
			for space := range p.spaces {
				spaces[space] = struct{}{}
			}
		}
	}

	for _, c := range n.changes["filter_chains"] {
		if e, _ := c.value.(*entity.FilterChain); e != nil {
			reach(&entity.Plugin{Route: e.Route, Service: e.Service}, "")
		}
		if old := getEntity[entity.FilterChain](n.from, "filter_chains", c.id); old != nil {
			reach(&entity.Plugin{Route: old.Route, Service: old.Service}, "")
		}
	}

	return spaces
}
