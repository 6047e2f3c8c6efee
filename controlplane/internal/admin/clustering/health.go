package clustering

import (
	"context"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/health"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// upstreamHealth responds with the health of an upstream's targets, both merged and per node.
func (a *api) upstreamHealth(c *rest.Call) (rest.Response, error) {
	def := a.o.Kinds.ByKind(rest.KindUpstreams)
	targets := a.o.Kinds.ByKind(rest.KindTargets)
	if def == nil || targets == nil {
		return rest.Response{}, rest.ErrNotFound
	}
	upstream, err := c.FindEntity(def, c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}

	id, _ := upstream["id"].(string)
	query := c.Request.URL.Query()
	o, err := c.ParseList(targets, catalog.Scope{Field: "upstream", ParentID: id}, "balancer_health")
	if err != nil {
		return rest.Response{}, err
	}
	o.Newest = true
	if query.Get("balancer_health") == "1" {
		return a.balancerHealth(c, upstream, o.Scope)
	}

	page, err := c.Catalog().List(c.Ctx, targets, o)
	if err != nil {
		return rest.Response{}, err
	}
	report := a.collectHealth(c.Ctx, id)
	for _, target := range page.Entities {
		report.Annotate(upstream, target)
	}

	body := rest.PageBody(c, page, query, false)
	body["node_id"] = a.o.NodeID
	return rest.OK(body)
}

// balancerHealth serves ?balancer_health=1.
func (a *api) balancerHealth(c *rest.Call, upstream schema.Object, scope catalog.Scope) (rest.Response, error) {
	var targets []schema.Object
	for o := (catalog.ListOptions{Scope: scope, Newest: true, Size: rest.MaxPageSize}); ; {
		page, err := c.Catalog().List(c.Ctx, a.o.Kinds.ByKind(rest.KindTargets), o)
		if err != nil {
			return rest.Response{}, err
		}
		targets = append(targets, page.Entities...)
		o.Offset = page.Next
		if page.Next == "" {
			break
		}
	}
	report := a.collectHealth(c.Ctx, scope.ParentID)
	return rest.OK(schema.Object{"data": report.Balancer(upstream, targets), "next": nil, "node_id": a.o.NodeID})
}

func (a *api) collectHealth(ctx context.Context, upstream string) health.Report {
	ctx, cancel := context.WithTimeout(ctx, rest.CommandTimeout)
	defer cancel()
	return health.Collect(ctx, a.o.Fleet, upstream)
}
