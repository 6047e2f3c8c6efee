package controlplane

import (
	"cmp"
	"context"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/isolation"
)

const maxLoggedCollisions = 10

// logCollisions warns about the stored routes that could take another workspace's requests.
func (c *ControlPlane) logCollisions(ctx context.Context) {
	report, err := c.collisions.Scan(ctx)
	if err != nil && ctx.Err() == nil {
		c.log.Warn("cannot check routes for collisions", "error", err)
	}
	path := func(r isolation.RouteRef) string {
		workspace := cmp.Or(r.Workspace, access.DefaultWorkspace)
		_, name, _ := c.catalog.Workspace(ctx, workspace) // on an error, the ID is logged instead
		return "/" + cmp.Or(name, workspace) + "/routes/" + cmp.Or(r.Name, r.ID)
	}
	total := len(report.Collisions)
	for _, found := range report.Collisions[:min(total, maxLoggedCollisions)] {
		c.log.Warn("route collides with a route of another workspace; see GET /clustering/route-collisions",
			"route", path(found.Route), "takes_from", path(found.TakesFrom), "collisions", total)
	}
	if report.Incomplete {
		c.log.Warn("too many routes share hosts and paths to check them all for collisions")
	}
}
