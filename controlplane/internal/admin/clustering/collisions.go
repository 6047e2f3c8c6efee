package clustering

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/access/isolation"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const maxListedCollisions = 1000

// routeCollision is a row of GET /clustering/route-collisions. It omits a route that the caller may not read.
type routeCollision struct {
	Route     collidingRoute `json:"route,omitzero"`
	TakesFrom collidingRoute `json:"takes_from,omitzero"`
}

type collidingRoute struct {
	ID        string `json:"id"`
	Name      any    `json:"name"`
	Workspace string `json:"workspace"`
}

// listRouteCollisions responds with the stored routes that could take another workspace's requests. It
// shows only the routes of the workspace in the path if there is one.
func (a *api) listRouteCollisions(c *rest.Call) (rest.Response, error) {
	if a.o.Collisions == nil {
		return rest.Response{}, rest.ErrNotFound
	}
	report, err := a.o.Collisions.Scan(c.Ctx)
	if err != nil {
		return rest.Response{}, err
	}

	names := &trafficNames{c: c, workspaceNames: map[string]any{}}
	describe := func(r isolation.RouteRef) collidingRoute {
		if only := c.WorkspaceFilter(); only != nil && *only != r.Workspace {
			return collidingRoute{}
		}
		workspace, _ := names.workspaceName(r.Workspace).(string)
		if !c.CanReadEntity(workspace, a.o.Kinds.ByKind("routes"), schema.Object{"id": r.ID, "name": r.Name}) {
			return collidingRoute{}
		}
		return collidingRoute{r.ID, rest.OrNull(r.Name), workspace}
	}

	list := []routeCollision{}
	seen := map[routeCollision]bool{} // repeated rows would reveal how many routes are hidden
	for _, found := range report.Collisions {
		row := routeCollision{describe(found.Route), describe(found.TakesFrom)}
		if row != (routeCollision{}) && !seen[row] {
			seen[row] = true
			list = append(list, row)
		}
	}

	return rest.OK(struct {
		Data       []routeCollision `json:"data"`
		Incomplete bool             `json:"incomplete"`
	}{list[:min(len(list), maxListedCollisions)], report.Incomplete || len(list) > maxListedCollisions})
}
