package plan

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// nearestTimeLimit bounds a search for the nearest routes. It is checked after every 256 routes.
const nearestTimeLimit = 2 * time.Second

// NearestOptions describes a search for the routes that almost match a request.
type NearestOptions struct {
	// Listener is nil for proxy_listen and stream_listen.
	Listener *Listener
	Stream   bool
	// Matched reports whether the request has a route.
	Matched bool
	// Workspace, if not nil, limits the search to the workspace with this ID.
	Workspace *string
}

// Nearest returns the routes that come closest to matching q, including those that the node does not
// serve, or serves on another listener. complete is false if the time limit ended the search.
func (p *Plan) Nearest(q *router.Request, o NearestOptions) (found []router.NearMiss, complete bool) {
	traffic := requests
	if o.Stream {
		traffic = streams
	}
	routing := &p.routing[traffic]
	search := routing.router.NewNearestSearch(q, o.Matched)

	deadline := time.Now().Add(nearestTimeLimit)
	checked := 0
	complete = true
	more := func() bool {
		checked++
		complete = complete && (checked%256 != 0 || time.Now().Before(deadline))
		return complete
	}
	visible := func(e *entity.Route) bool { return o.Workspace == nil || p.workspaceOf("routes", e.ID) == *o.Workspace }

	own := routing.table(o.Listener)
	search.AddTable(own.router, more, func(e *entity.Route) (bool, *router.Mismatch) { return visible(e), nil })
	if o.Listener != nil {
		obstacle := &router.Mismatch{Condition: "listener", Message: "the route has no listeners, so it is served only on proxy_listen or stream_listen"}
		search.AddTable(routing.router, more, func(e *entity.Route) (bool, *router.Mismatch) { return visible(e), obstacle })
	}

	for name, t := range routing.byListener.All {
		if t == own {
			continue
		}
		search.AddTable(t.router, more, func(e *entity.Route) (bool, *router.Mismatch) {
			if e.Listeners[0] != name { // consider each route once, under its first listener
				return false, nil
			}
			onOwnListener := o.Listener != nil && slices.Contains(e.Listeners, o.Listener.Entity.Name)
			if onOwnListener || !visible(e) {
				return false, nil
			}
			return true, &router.Mismatch{Condition: "listener", Message: "the route is served only on the listeners " + strings.Join(e.Listeners, ", ")}
		})
	}

	for _, s := range p.services.All {
		if s.Entity.Enabled {
			continue
		}
		obstacle := &router.Mismatch{Condition: "service_disabled", Message: "service " + cmp.Or(s.Entity.Name, s.Entity.ID) + " is disabled"}
		for _, e := range p.routesOfService(s.Entity.ID) {
			if entity.RefID(e.Service) == s.Entity.ID && trafficKindOf(e) == traffic && visible(e) && more() {
				search.AddRoute(e, obstacle)
			}
		}
	}

	for h := range p.holds.all {
		if h.Kind != "routes" || h.Outcome == config.Blocking {
			continue // a blocking route matches, and responds with 503
		}
		if o.Workspace != nil && h.Workspace != *o.Workspace {
			continue
		}
		if e := p.heldRoute(h); trafficKindOf(e) == traffic && more() {
			search.AddRoute(e, &router.Mismatch{Condition: "held_back", Message: "this node holds back the route's current version: " + h.Message})
		}
	}

	return search.End(), complete
}

// heldRoute returns the held-back version of a route without its expression, header conditions and
// regular expressions. They may be what is invalid, or what crashed the node.
func (p *Plan) heldRoute(h *heldEntry) *entity.Route {
	var e entity.Route
	if stored := getEntity[entity.Route](p, "routes", h.ID); stored != nil && h.uncompiled {
		e = *stored
	} else {
		_ = json.Unmarshal(h.change.Body, &e) // use the fields that can be decoded
	}
	e.ID = h.ID
	e.Name = h.Name
	e.Expression = ""
	e.Headers = nil
	if slices.ContainsFunc(e.Paths, func(path string) bool { return strings.HasPrefix(path, "~") }) {
		e.Paths = nil
	}
	return &e
}
